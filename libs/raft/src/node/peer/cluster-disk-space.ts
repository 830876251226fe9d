import type { NodeName, PartitionId } from '@metad/foundation';
import { highestValueReachedByQuorum, type ConfState, type Message } from '../../core/index.js';
import type { DiskSpace, NodeWriteAheadLog } from '../../storage/log-port.js';
import type { Partition } from '../partition/partition.js';
import type { DiskShortage } from '../raft-node-port.js';
import type { PeerLinks } from './peer-links.js';

/** Orders the states of a disk. An unreachable node ranks below all of them. */
const RANK: Readonly<Record<DiskSpace, number>> = { exhausted: 1, low: 2, enough: 3 };
const UNREACHABLE = 0;

/** Maximum number of entries by which a follower may lag and still take over a partition. */
const lagEntriesMax = 1_024;

const hasCommands = (message: Message): message is Extract<Message, { kind: 'append' }> =>
  message.kind === 'append' && message.entries.some(({ kind }) => kind === 'command');

/**
 * Tracks the disk space of this node and of its peers, which report theirs in every frame. An entry
 * must be written by the leader and by a quorum, so a partition has as much space as the leader or
 * the best quorum, whichever has less.
 */
export class ClusterDiskSpace {
  /** This node's disk space as of the last tick. */
  own: DiskSpace = 'enough';
  private isAnyShort = false;
  /** The results of `shortageOf` since the last tick. */
  private readonly shortages = new Map<PartitionId, DiskShortage | null>();

  constructor(
    private readonly log: Pick<NodeWriteAheadLog, 'diskSpace' | 'reserve'>,
    private readonly peers: PeerLinks,
  ) {}

  tick(): void {
    this.own = this.log.diskSpace();
    this.isAnyShort = this.own !== 'enough';
    for (const { peer } of this.peers.all()) this.isAnyShort ||= this.isShort(peer);
    if (this.shortages.size > 0) this.shortages.clear();
  }

  /** See `RaftNode.diskShortage`. */
  shortageOf(partition: Partition): DiskShortage | null {
    if (!this.isAnyShort || partition.role !== 'leader') return null;
    let shortage = this.shortages.get(partition.id);
    if (shortage === undefined) {
      shortage = this.findShortage(partition.replica.status().confInForce);
      this.shortages.set(partition.id, shortage);
    }
    return shortage;
  }

  /**
   * Returns false if `message` carries commands that its receiver has no space for. Such a message
   * is dropped. To Raft that is a lossy network, so the leader sends the entries again later.
   */
  maySend(partition: Partition, message: Message): boolean {
    if (!this.isAnyShort || this.rankOf(message.to) !== RANK.exhausted) return true;
    return partition.machine.isUrgent === true || !hasCommands(message);
  }

  /** Reserves log space for an incoming message's commands. Returns false if it must be dropped. */
  admit(partition: Partition, message: Message): boolean {
    if (!hasCommands(message)) return true;
    const commands = message.entries.map(({ data }) => data);
    return this.reserve(partition, commands);
  }

  /** Reserves space in this node's log. Returns false if the commands must not be appended. */
  reserve(partition: Partition, commands: readonly Uint8Array[]): boolean {
    const { isUrgent = false } = partition.machine;
    if (this.own === 'exhausted' && !isUrgent) return false;
    if (this.log.reserve(commands, isUrgent)) return true;
    this.tick(); // A failed reservation can change the state of the disk.
    return false;
  }

  /** Returns true if a quorum of the partition has more space than this node. */
  hasBetterQuorum(partition: Partition): boolean {
    return this.quorumRank(partition.replica.status().confInForce) > RANK[this.own];
  }

  /**
   * Returns the voter that should take over a partition because this node is short of space and a
   * quorum is better off. Returns null if this node should go on leading.
   */
  successorOf(partition: Partition): NodeName | null {
    if (!partition.serving || !this.hasBetterQuorum(partition)) return null;
    const { confInForce, progress, lastIndex, transferTarget } = partition.replica.status();
    if (transferTarget !== null) return null;
    const needed = this.quorumRank(confInForce);
    const isFit = (voter: NodeName): boolean =>
      this.rankOf(voter) >= needed &&
      this.peers.mayLead(voter) &&
      (progress.get(voter)?.match ?? 0) + lagEntriesMax >= lastIndex;
    return this.peers.bestSuited(confInForce.voters.filter(isFit))[0] ?? null;
  }

  private findShortage(conf: ConfState): DiskShortage | null {
    const quorum = this.quorumRank(conf);
    // Without a reachable quorum, the partition's problem is not the space of the followers.
    const rank = Math.min(RANK[this.own], quorum === UNREACHABLE ? RANK.enough : quorum);
    if (rank === RANK.enough) return null;
    const members = new Set([this.peers.self, ...conf.voters, ...conf.votersOutgoing]);
    const nodes = [...members].filter((node) => this.isShort(node)).sort();
    return { space: rank === RANK.low ? 'low' : 'exhausted', nodes };
  }

  private quorumRank(conf: ConfState): number {
    return highestValueReachedByQuorum(conf, (voter: NodeName) => this.rankOf(voter));
  }

  private isShort(node: NodeName): boolean {
    const rank = this.rankOf(node);
    return rank === RANK.low || rank === RANK.exhausted;
  }

  private rankOf(node: NodeName): number {
    if (node === this.peers.self) return RANK[this.own];
    const space = this.peers.diskSpaceOf(node);
    return space === null ? UNREACHABLE : RANK[space];
  }
}
