import {
  asLogIndex,
  type LogIndex,
  type NodeName,
  type PartitionId,
  type Term,
} from '@metad/foundation';
import type { HardState, Replica, Role, StoredLog } from '../../core/index.js';
import type { PartitionStatus } from '../raft-node-port.js';
import type { StateMachine } from '../state-machine-port.js';
import type { AppendBatch } from '../round/append-batch.js';
import { ApplyQueue } from './apply-queue.js';
import type { ApplyWaiters } from './apply-waiters.js';
import type { ProposalTracker } from './proposal-tracker.js';
import type { ReadIndexBatcher } from './read-index-batcher.js';
import type { ReplicaRecovery } from './replica-recovery.js';

/** The components that a partition is constructed from. */
interface PartitionParts {
  readonly id: PartitionId;
  readonly replica: Replica;
  readonly machine: StateMachine;
  readonly stored: StoredLog;
  readonly proposals: ProposalTracker;
  readonly reads: ReadIndexBatcher;
  readonly waiters: ApplyWaiters;
}

/**
 * This node's replica of one partition, with the driver's state for that replica. The class mainly
 * holds data. Each field is managed by one component, such as the main loop, failover, idle
 * detection or snapshot handling.
 */
export class Partition {
  // The order of the fields matters for performance. Those that are accessed for every log entry
  // are declared together further down, so that they share CPU cache lines. With many partitions,
  // cache misses take most of the time spent on an entry.
  reason: string | null = null;

  /**
   * Number of ticks until this leaderless replica starts an election without waiting for the
   * election timeout, or −1 if no such election is scheduled.
   */
  campaignIn = -1;
  /** This replica's position in the order in which voters campaign after a leader fails. */
  campaignRank = 0;
  /**
   * Number of ticks between this replica's election attempts after its leader is known to have
   * failed.
   */
  campaignEvery = 0;
  campaignsLeft = 0;

  /**
   * The oldest log index that each log reader still needs, by reader name. Compaction keeps the
   * entries from that index on, up to a limit.
   */
  holds: Map<string, LogIndex> | null = null;
  /**
   * The index of the snapshot from which each peer is catching up. The snapshot sender adds a peer,
   * and the snapshot writer removes it once the peer needs nothing that compaction would remove.
   */
  sentSnapshots: Map<NodeName, LogIndex> | null = null;
  /**
   * Moving average of the entries applied per second. Followers track it too, so that a new leader
   * knows the partition's load immediately.
   */
  load = 0;

  snapshotIndex: LogIndex = asLogIndex(0);
  /** The applied index at which the node retries taking a snapshot after a failed attempt. */
  snapshotRetry: LogIndex = asLogIndex(0);
  /**
   * The cost of writing the last snapshot, measured in log entries. At least this many entries are
   * applied before the next snapshot, so that expensive snapshots are taken less often.
   */
  snapshotEntriesWorth = 0;
  snapshotting = false;
  /** The index of the base snapshot that this replica is making, or made last. */
  pendingBase: LogIndex = asLogIndex(0);
  /** The last index of the log when the replica was opened. */
  readonly lastIndexAtOpen: LogIndex;
  /** True if snapshots are taken at the state machine's future horizons. The base keeper sets it. */
  wantsFutureBases = false;

  /**
   * The term in which a replica that was opened from an intact tombstone may continue with the
   * tombstone's vote. Null for any other replica, and once that term's leader has shown that it
   * still counts on the deleted log.
   */
  resumableTerm: Term | null = null;
  /** Resolves when all tasks passed to `trackTask` have ended. Null if there has been none. */
  backgroundTasks: Promise<void> | null = null;

  state: PartitionStatus['state'] = 'running';
  /** The running recovery of this replica if it is damaged or newly joined, or null otherwise. */
  refill: ReplicaRecovery | null = null;

  /** This replica's role as of the last Ready. */
  role: Role = 'follower';
  leader: NodeName | null = null;
  /** True if this replica is the leader and has applied an entry from its own term. */
  serving = false;

  /**
   * True if the partition is queued for the main loop, which will ask its Raft core for a `Ready`.
   */
  dirty = false;
  /** True if the partition is queued to have its proposals passed to the Raft core. */
  proposing = false;
  /** True if the partition is queued to have its committed entries applied. */
  applyScheduled = false;
  /**
   * The pending write-ahead log write that contains this partition's latest changes, or null once
   * that write is durable.
   */
  openBatch: AppendBatch | null = null;
  /**
   * The latest term and vote that the Raft core has reported, or null if it has reported none yet.
   */
  hardState: HardState | null = null;
  /**
   * The latest commit index that the Raft core has reported. It is stored separately from
   * `hardState` because it changes much more often than the term and vote.
   */
  commit: LogIndex = asLogIndex(0);
  /** The hard state last written to the log, or null if this replica has not written one yet. */
  hardStateWritten: HardState | null = null;

  idleTicks = 0;
  /** Entries applied since load was last measured, in any role. */
  appliedSince = 0;
  readonly applying = new ApplyQueue();

  readonly id: PartitionId;
  replica: Replica;
  readonly machine: StateMachine;
  readonly stored: StoredLog;
  readonly proposals: ProposalTracker;
  readonly reads: ReadIndexBatcher;
  readonly waiters: ApplyWaiters;
  term: Term;
  appliedIndex: LogIndex;

  constructor(parts: PartitionParts, term: Term, applied: LogIndex) {
    this.id = parts.id;
    this.replica = parts.replica;
    this.machine = parts.machine;
    this.stored = parts.stored;
    this.proposals = parts.proposals;
    this.reads = parts.reads;
    this.waiters = parts.waiters;
    this.term = term;
    this.appliedIndex = applied;
    this.lastIndexAtOpen = parts.stored.lastIndex();
  }

  /** True if the last applied entry is one to which the horizon will move later. */
  get isAtFutureHorizon(): boolean {
    return this.wantsFutureBases && this.machine.futureHorizons?.().at(-1) === this.appliedIndex;
  }

  /**
   * True if this replica processes Raft messages. False if it has stopped, or if it is recovering
   * from data loss and still waits for its peers to report their log positions.
   */
  get isLive(): boolean {
    return this.state !== 'stopped' && this.refill?.isFilling !== false;
  }

  /**
   * Registers a task that uses this replica's state machine or files, so that a deletion of the
   * replica waits for the task.
   */
  trackTask<Result>(task: Promise<Result>): Promise<Result> {
    this.backgroundTasks = Promise.allSettled([this.backgroundTasks, task]).then(() => undefined);
    return task;
  }

  /** Fails all pending proposals, reads and apply waiters of this partition. */
  settleAll(reason: string): void {
    this.proposals.stop(reason);
    this.reads.stop(reason);
    this.waiters.stop();
  }
}
