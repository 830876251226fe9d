import type { Clock, NodeName, PartitionId, Random } from '@metad/foundation';
import type { NodeLog } from '../storage/log-port.js';
import type { SnapshotStore } from '../storage/snapshot-port.js';
import type { Transport } from '../transport/transport-port.js';
import type { Replayer } from '../replay/replayer-port.js';
import type { StateMachineFactory } from './state-machine-port.js';
import type { TurnScheduler } from './turns.js';

/** The dependencies of a Raft node, which supply all of its time, randomness and I/O. */
export interface RaftNodeOptions {
  readonly self: NodeName;
  readonly log: NodeLog;
  readonly snapshots: SnapshotStore;
  readonly transport: Transport;
  readonly stateMachine: StateMachineFactory;
  readonly clock: Clock;
  readonly random: Random;
  readonly turns: TurnScheduler;
  /**
   * Called when a log write or fsync fails. The node has then stopped voting and sending, and the
   * process must exit.
   */
  readonly onFatal: (error: Error) => void;
  /** Called when a partition stops after a broken invariant or a failed apply. Others continue. */
  readonly onPartitionStopped?: (partition: PartitionId, error: Error) => void;
  /** Called when the disk has lost data of one or all partitions, which peers will then restore. */
  readonly onForgotten?: (partitions: PartitionId | 'all', reason: string) => void;
  /**
   * Returns all cluster members, which a joining node queries. By default only voters are known.
   */
  readonly members?: () => readonly NodeName[];
  /**
   * Returns the fraction of a CPU core that this node has used recently. If provided, one node
   * leads all partitions while it has spare CPU. Otherwise leaders are always spread out.
   */
  readonly coreUse?: (() => number) | undefined;
  /** Applies part of the log in parallel at startup. By default the node applies all of it. */
  readonly replayer?: Replayer;
  /** Called when a partition's replay ends. After an error, the node applies the entries itself. */
  readonly onReplayed?: (partition: PartitionId, fault: unknown) => void;
  readonly limits?: Partial<NodeLimits>;
}

/** Limits and timing of a Raft node. Times are in milliseconds and sizes are in bytes. */
export interface NodeLimits {
  readonly heartbeatMs: number;
  readonly electionMs: number;
  /** Maximum unapplied proposals per partition. Further ones are dropped as `overloaded`. */
  readonly inFlightPerPartitionMax: number;
  readonly inFlightPerNodeMax: number;
  /** Time after which a pending proposal is reported as having an unknown outcome. */
  readonly proposalTimeoutMs: number;
  /** Maximum proposals passed to one replica per round. The rest wait for the next round. */
  readonly proposalsPerRoundMax: number;
  /** Maximum waiting reads, and waiters for an index, per partition. Further ones fail at once. */
  readonly waitersPerPartitionMax: number;
  /** Maximum unanswered request frames per peer. Further messages wait in the outbox. */
  readonly framesInFlightMax: number;
  /** Size at which a frame is closed. Larger batches are split across several frames. */
  readonly frameBytesTarget: number;
  /** Minimum interval between frames that hold only non-urgent messages. 0 sends them at once. */
  readonly lingerMs: number;
  /** Maximum bytes queued for one peer. Further messages are dropped, and appends are retried. */
  readonly gatheredBytesMax: number;
  /** Maximum entries applied per event loop turn, in total and (below) per partition. */
  readonly applyEntriesPerTurn: number;
  readonly applyEntriesPerPartitionTurn: number;
  /** Idle ticks after which a leader quiesces its partition. */
  readonly quietAfterTicks: number;
  /** Applied entries between two snapshots of a partition. */
  readonly snapshotEntries: number;
  /** Entries kept in the log before a snapshot, for followers that are slightly behind. */
  readonly trailingEntries: number;
  /** Maximum entries by which a learner may lag when promoted. It catches up in one round trip. */
  readonly lateEntriesMax: number;
  /** Maximum entries before the latest snapshot that the log retains for a slow subscriber. */
  readonly lagEntriesMax: number;
  /** Maximum snapshots written and (below) sent concurrently. The others are queued. */
  readonly snapshotWritesMax: number;
  readonly snapshotSendsMax: number;
  readonly snapshotChunkBytes: number;
  /**
   * Pause between writing two snapshot chunks. With 0, one chunk is written per event loop turn.
   */
  readonly snapshotPauseMs: number;
  readonly appendBytesMax: number;
  readonly inflightAppendsMax: number;
  readonly inflightBytesMax: number;
  readonly uncommittedBytesMax: number;
  readonly committedBytesMax: number;
  /** Interval at which the node considers rebalancing leaders. */
  readonly spreadMs: number;
  /** Interval at which the node persists its peers' log marks. */
  readonly keepMarksMs: number;
}

export const DEFAULT_NODE_LIMITS: NodeLimits = {
  heartbeatMs: 100,
  electionMs: 1000,
  inFlightPerPartitionMax: 4_096,
  inFlightPerNodeMax: 16_384,
  proposalTimeoutMs: 10_000,
  proposalsPerRoundMax: 1_024,
  waitersPerPartitionMax: 16_384,
  framesInFlightMax: 8,
  frameBytesTarget: 128 * 1024,
  lingerMs: 5,
  gatheredBytesMax: 16 * 1024 * 1024,
  applyEntriesPerTurn: 1_024,
  applyEntriesPerPartitionTurn: 256,
  quietAfterTicks: 10,
  snapshotEntries: 10_000,
  trailingEntries: 5_000,
  lateEntriesMax: 1_000,
  lagEntriesMax: 1_000_000,
  snapshotWritesMax: 1,
  snapshotSendsMax: 2,
  snapshotChunkBytes: 128 * 1024,
  snapshotPauseMs: 0,
  appendBytesMax: 128 * 1024,
  inflightAppendsMax: 64,
  inflightBytesMax: 4 * 1024 * 1024,
  uncommittedBytesMax: 16 * 1024 * 1024,
  committedBytesMax: 128 * 1024,
  spreadMs: 2_000,
  keepMarksMs: 10_000,
};

/** Ticks per heartbeat interval. Two ticks allow enough timer jitter at negligible CPU cost. */
export const HEARTBEAT_TICKS = 2;

interface TickTimes {
  readonly tickMs: number;
  readonly electionTicks: number;
}

export function tickTimes(limits: NodeLimits): TickTimes {
  const tickMs = limits.heartbeatMs / HEARTBEAT_TICKS;
  return { tickMs, electionTicks: Math.max(3, Math.round(limits.electionMs / tickMs)) };
}
