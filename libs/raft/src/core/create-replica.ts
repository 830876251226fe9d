import {
  EMPTY_LIST,
  invariant,
  asLogIndex,
  type LogIndex,
  type NodeName,
  type Term,
} from '@metad/foundation';
import type { ConfChange, ConfState } from './entry.js';
import type { Message, MessageKind, MessageOf } from './message.js';
import type { Ready, StoredLog } from './ready.js';
import type { MessageRejectionReason } from './state/validate-message.js';
import type {
  LogPosition,
  ProposeResult,
  Replica,
  ReplicaOptions,
  ReplicaStatus,
} from './replica.js';
import { countOwnVoteIfDurable, startPreVote } from './roles/election.js';
import { maybeCommit } from './leading/commit.js';
import { proposeCommands, proposeMembershipChange } from './leading/propose.js';
import { queueReadIndexRequest } from './leading/reads.js';
import { startLeadershipTransfer } from './leading/transfer.js';
import { RaftLog } from './log/raft-log.js';
import { MembershipHistory } from './membership/membership-history.js';
import { resetElectionTimer, type RaftState } from './state/raft-state.js';
import { forwardRead } from './roles/follower.js';
import { becomeFollower } from './roles/transitions.js';
import { canQuiesce, getReplicaStatus } from './state/status.js';
import { step } from './step.js';
import { hasReady, takeReady } from './take-ready.js';
import { tick } from './tick.js';

/** Number of log bytes read at a time while scanning for membership changes after a restart. */
const recoveryBytesMax = 1 << 20;

/**
 * Rebuilds the list of membership configurations from the log entries after the latest snapshot.
 * Entries before the snapshot are skipped, because the snapshot already includes their membership
 * changes.
 */
export function readStoredConfs(log: StoredLog, snapshotConf: ConfState): MembershipHistory {
  const base = log.snapshot().index;
  const confs = new MembershipHistory(base, snapshotConf);
  const end = asLogIndex(log.lastIndex() + 1);
  let from = asLogIndex(base + 1);
  while (from < end) {
    const entries = log.entries(from, end, recoveryBytesMax);
    const last = entries?.[entries.length - 1];
    invariant(entries !== null && last !== undefined, 'a stored log is readable to its end');
    confs.follow(entries);
    from = asLogIndex(last.index + 1);
  }
  return confs;
}

function recover(options: ReplicaOptions): RaftState {
  const { hardState, applied } = options;
  const log = new RaftLog(options.log, hardState.commit, applied, hardState.term);
  invariant(log.lastTerm <= hardState.term, 'the stored term covers every stored entry');
  const confs = readStoredConfs(options.log, options.conf);
  confs.appliedTo(log.appliedIndex);
  const raft: RaftState = {
    options,
    self: options.self,
    log,
    confs,
    role: 'follower',
    term: hardState.term,
    vote: hardState.vote,
    leader: null,
    leadership: null,
    votes: null,
    floor: null,
    transferCampaign: false,
    electionElapsed: 0,
    electionDeadline: 0,
    leaderSilence: 0,
    draws: 0,
    messages: EMPTY_LIST,
    messagesAfterPersist: EMPTY_LIST,
    readStates: EMPTY_LIST,
    reportedTerm: hardState.term,
    reportedVote: hardState.vote,
    reportedCommit: log.commitIndex,
    reportedRole: 'follower',
    reportedLeader: null,
  };
  resetElectionTimer(raft);
  return raft;
}

/** Creates a replica from its stored log and hard state. The replica starts as a follower. */
export const createReplica = (options: ReplicaOptions): Replica =>
  new RaftReplica(recover(options));

/**
 * Implements the `Replica` interface on top of a `RaftState`. Method calls update the state, and
 * `takeReady` returns the resulting messages and writes.
 */
class RaftReplica implements Replica {
  constructor(private readonly raft: RaftState) {}

  tick(): boolean {
    if (!tick(this.raft)) return false;
    this.check();
    return true;
  }

  step(message: Message): MessageRejectionReason | null {
    const refusal = step(this.raft, message as MessageOf<MessageKind>);
    this.check();
    return refusal;
  }

  propose(datas: readonly Uint8Array[]): ProposeResult {
    invariant(datas.length > 0, 'a proposal holds a command');
    return proposeCommands(this.raft, datas);
  }

  proposeConfChange(change: ConfChange): ProposeResult {
    return proposeMembershipChange(this.raft, this.raft.leadership, change);
  }

  readIndex(context: number): void {
    if (this.raft.leadership === null) forwardRead(this.raft, context);
    else queueReadIndexRequest(this.raft, { from: null, context });
  }

  transferLeadership(to: NodeName): void {
    if (this.raft.leadership !== null) startLeadershipTransfer(this.raft, to);
  }

  campaign(): void {
    startPreVote(this.raft);
  }

  forgetLeader(): void {
    if (this.raft.leadership === null) this.raft.leader = null;
  }

  restrain(floor: LogPosition | null): void {
    const { raft } = this;
    raft.floor = floor;
    // Abort a running campaign, because a replica that may have lost entries must not lead.
    if (floor !== null && raft.role !== 'follower') becomeFollower(raft, raft.term, null);
  }

  reportUnreachable(peer: NodeName): void {
    const { leadership } = this.raft;
    const progress = leadership?.of(peer);
    if (!leadership || progress?.state !== 'replicate') return;
    progress.becomeProbe();
    // Make the next Ready send an append to the peer, even if the peer appears to be up to date.
    leadership.flushNeeded = true;
  }

  reportSnapshot(peer: NodeName, _delivered: boolean): void {
    const progress = this.raft.leadership?.of(peer);
    if (progress?.state !== 'snapshot') return;
    progress.becomeProbe();
    // Send the peer no further append until it responds to the snapshot or to a heartbeat.
    progress.probeSent = true;
  }

  hasReady(): boolean {
    return hasReady(this.raft);
  }

  takeReady(): Ready {
    return takeReady(this.raft);
  }

  persisted(lastIndex: LogIndex, lastTerm: Term, snapshotIndex: LogIndex): void {
    const { raft } = this;
    raft.log.written(lastIndex, lastTerm, snapshotIndex);
    countOwnVoteIfDurable(raft);
    const { leadership } = raft;
    if (leadership?.self?.acknowledge(raft.log.stableIndex) === true) maybeCommit(raft, leadership);
    this.check();
  }

  applied(index: LogIndex): void {
    this.raft.log.applied(index);
    this.raft.confs.appliedTo(index);
    this.check();
  }

  compacted(): void {
    const { log } = this.raft;
    invariant(log.firstIndex() <= log.handedIndex + 1, 'only applied entries may be compacted');
  }

  canQuiesce(): boolean {
    return canQuiesce(this.raft);
  }

  status(): ReplicaStatus {
    return getReplicaStatus(this.raft);
  }

  commitIndex(): LogIndex {
    return this.raft.log.commitIndex;
  }

  /** Asserts the invariants that must hold after every input. */
  private check(): void {
    const { log, leadership, role } = this.raft;
    invariant(log.appliedIndex <= log.handedIndex, 'nothing is applied before it is handed out');
    invariant(log.handedIndex <= log.commitIndex, 'nothing is handed out before it is committed');
    invariant(log.commitIndex <= log.lastIndex, 'nothing is committed beyond the log');
    invariant((leadership !== null) === (role === 'leader'), 'only the leader has leader state');
  }
}
