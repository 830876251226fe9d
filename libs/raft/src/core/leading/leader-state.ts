import { invariant, asLogIndex, EMPTY_LIST } from '@metad/foundation';
import type { LogIndex, NodeName } from '@metad/foundation';
import { Inflights } from './inflights.js';
import { PeerProgress } from './peer-progress.js';
import { isVoter, membersOf } from '../membership/configuration.js';
import type { VoterSets } from '../membership/quorum.js';
import type { RaftState } from '../state/raft-state.js';
import type { ReadIndexRound, PendingReadIndexRequest } from './reads.js';

/** The state that only a leader has. It is created anew for each term. */
export class LeaderState {
  /** Progress of every member including the leader, sorted by name and searched linearly. */
  progress: readonly PeerProgress[] = EMPTY_LIST;
  /** Progress of every member except the leader, sorted by name. Broadcasts use this order. */
  peers: readonly PeerProgress[] = EMPTY_LIST;
  /** The leader's own progress, or null if the current configuration does not include it. */
  self: PeerProgress | null = null;
  /** Progress of the current voters, from which the commit index is computed. */
  electorate: VoterSets<PeerProgress> = { voters: EMPTY_LIST, votersOutgoing: EMPTY_LIST };
  /** True if the leader may have messages to send to its peers in the next Ready. */
  flushNeeded = true;
  heartbeatElapsed = 0;
  transferTarget: NodeName | null = null;
  transferElapsed = 0;
  waitingReads: PendingReadIndexRequest[] = [];
  readRounds: ReadIndexRound[] = [];
  lastReadRound = 0;
  /** Tracks the size of uncommitted commands. `proposeCommands` enforces the limit. */
  private readonly uncommitted = new Inflights(Infinity, Infinity);

  constructor(
    raft: RaftState,
    /**
     * Index of the no-op entry that the leader appended at the start of its term. The leader
     * rejects reads and membership changes until that entry is committed.
     */
    readonly termStart: LogIndex,
  ) {
    this.followConf(raft);
    if (this.self !== null) this.self.match = raft.log.stableIndex;
  }

  /** Returns the progress of a member, or null if `name` is not a member. */
  of(name: NodeName): PeerProgress | null {
    for (const peer of this.progress) if (peer.name === name) return peer;
    return null;
  }

  /** Updates the progress list to contain exactly the members of the current configuration. */
  followConf(raft: RaftState): void {
    const conf = raft.confs.latest;
    this.progress = membersOf(conf).map((name) => {
      const learner = !isVoter(conf, name);
      const peer = this.of(name) ?? newProgress(raft, name, learner);
      peer.learner = learner;
      return peer;
    });
    this.self = this.of(raft.self);
    this.peers = this.progress.filter((peer) => peer !== this.self);
    this.electorate = {
      voters: this.among(conf.voters),
      votersOutgoing: this.among(conf.votersOutgoing),
    };
    this.flushNeeded = true;
  }

  /** Returns the progress of the named members. */
  private among(names: readonly NodeName[]): readonly PeerProgress[] {
    if (names.length === 0) return EMPTY_LIST;
    const found = this.progress.filter((peer) => names.includes(peer.name));
    invariant(found.length === names.length, 'every voter must have a progress record');
    return found;
  }

  get uncommittedBytes(): number {
    return this.uncommitted.bytes;
  }

  /** Adds a batch of proposed commands to the total of uncommitted bytes. */
  countProposed(lastIndex: LogIndex, bytes: number): void {
    this.uncommitted.add(lastIndex, bytes);
  }

  /** Subtracts newly committed commands from the total of uncommitted bytes. */
  countCommitted(commit: LogIndex): void {
    this.uncommitted.freeTo(commit);
  }
}

/**
 * Creates the replication progress for a new peer. The peer starts as recently active, so that the
 * leader's next CheckQuorum does not count it as unreachable.
 */
const newProgress = (raft: RaftState, name: NodeName, learner: boolean): PeerProgress =>
  new PeerProgress(name, asLogIndex(raft.log.lastIndex + 1), true, learner, raft.options);
