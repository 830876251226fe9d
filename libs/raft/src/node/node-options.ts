import type { Clock, NodeName, PartitionId, Random } from '@metad/foundation';
import type { LogEntryArchive } from '../storage/archive-port.js';
import type { NodeWriteAheadLog } from '../storage/log-port.js';
import type { SnapshotStore } from '../storage/snapshot-port.js';
import type { FrameHandler, Transport } from '../transport/transport-port.js';
import type { BackgroundLogReplayer } from '../replay/replayer-port.js';
import type { LeaderPlacement } from './leadership/preferred-leaders.js';
import type { Slowness } from './slowness/slowness.js';
import type { StateMachineFactory } from './state-machine-port.js';
import type { EventLoopScheduler } from './turns.js';

/** The dependencies of a Raft node, which supply all of its time, randomness and I/O. */
export interface RaftNodeOptions {
  readonly self: NodeName;
  readonly log: NodeWriteAheadLog;
  readonly snapshots: SnapshotStore;
  readonly transport: Transport;
  readonly stateMachine: StateMachineFactory;
  readonly clock: Clock;
  readonly random: Random;
  readonly turns: EventLoopScheduler;
  /**
   * Called when a log write or fsync fails. The node has then stopped voting and sending, and the
   * process must exit.
   */
  readonly onFatal: (error: Error) => void;
  /**
   * Called when this node's replica of a partition stops because an invariant was violated or
   * applying an entry failed. The node's other partitions keep running.
   */
  readonly onPartitionStopped?: (partition: PartitionId, error: Error) => void;
  /** Receives the frames of the kind `service`, which the program sends through `transport`. */
  readonly onServiceFrame?: FrameHandler;
  /**
   * Called when the node detects that its disk has lost data of one partition or of all partitions.
   * The node then recovers the data from its peers.
   */
  readonly onForgotten?: (partitions: PartitionId | 'all', reason: string) => void;
  /**
   * Returns the names of all cluster members. A newly joined node asks each of them for its log
   * position. Without this option, the node knows only each partition's voters.
   */
  readonly members?: () => readonly NodeName[];
  /**
   * Returns the fraction of a CPU core that this node has used recently. If provided, one node
   * leads all partitions while it has spare CPU. Otherwise leaders are always spread out.
   */
  readonly coreUse?: (() => number) | undefined;
  /**
   * Returns the desired location of replicas if the cluster has a replication factor, and otherwise
   * null. With a placement, leaders are always spread over zones and nodes. The function must
   * return the same object until the placement changes.
   */
  readonly leaderPlacement?: (() => LeaderPlacement | null) | undefined;
  /**
   * If true, this node leads only the partitions that no node without this option can lead. Each
   * node reports its own value, so the nodes need no common setting.
   */
  readonly isStandby?: boolean | undefined;
  /**
   * If false, this node keeps its leaderships while it is much slower than its peers, and only
   * reports that it is slow. The default is true.
   */
  readonly avoidsSlowNode?: boolean | undefined;
  /** Returns true while this node has no memory for more data. It is called at every tick. */
  readonly isMemoryFull?: () => boolean;
  /** While this returns true, the node does not count as slow, because a start is much work. */
  readonly isStarting?: () => boolean;
  /** Called when this node becomes slow, and with null when it is no longer slow. */
  readonly onSlownessChange?: (slowness: Slowness | null) => void;
  /** Called when a peer that has failed repeatedly begins its probation. See `PeerProbation`. */
  readonly onProbation?: (peer: NodeName, durationMs: number) => void;
  /**
   * Applies some of the committed log entries in another thread to speed up startup. Without a
   * replayer, the node applies all entries in the main thread.
   */
  readonly replayer?: BackgroundLogReplayer;
  /**
   * Called when the replayer has finished applying a partition's log at startup. If `fault` is not
   * null, the replay failed and the node applies the entries in the main thread.
   */
  readonly onReplayed?: (partition: PartitionId, fault: unknown) => void;
  /** Without this option, the node ignores horizons and keeps no base snapshots. */
  readonly retention?: RetentionOptions;
  readonly limits?: Partial<NodeLimits>;
}

/** What a node needs to keep base snapshots and to remove the history before them. */
export interface RetentionOptions {
  /** The archive of the node's log, or null if compacted entries are discarded. */
  readonly archive: LogEntryArchive | null;
  /** The age at which archive files are removed even if they are after the horizon. */
  readonly archiveMs?: number;
  /** Creates an empty state machine that has no side effects, for computing a base by replay. */
  readonly replayMachine: StateMachineFactory;
  /** Called when a snapshot is found damaged or an attempt to trim fails. The node tries again. */
  readonly onError?: (partition: PartitionId, error: unknown) => void;
}

/** Limits and timing of a Raft node. Times are in milliseconds and sizes are in bytes. */
export interface NodeLimits {
  readonly heartbeatMs: number;
  readonly electionMs: number;
  /** Maximum unapplied proposals per partition. Further ones are dropped as `overloaded`. */
  readonly inFlightPerPartitionMax: number;
  readonly inFlightPerNodeMax: number;
  /**
   * Time after which the node stops waiting for a proposal to commit, and tells the proposer that
   * it may or may not take effect.
   */
  readonly proposalTimeoutMs: number;
  /**
   * Maximum number of proposals passed to one replica in one iteration of the main loop. The
   * remaining proposals wait for the next iteration.
   */
  readonly proposalsPerRoundMax: number;
  /**
   * Maximum number of waiting reads per partition, and also of callers that wait for a log index to
   * be applied. Further requests fail immediately.
   */
  readonly waitersPerPartitionMax: number;
  /** Maximum unanswered request frames per peer. Further messages wait in the outbox. */
  readonly framesInFlightMax: number;
  /**
   * Target size of a network frame. Once a frame reaches this size, the remaining messages go into
   * further frames.
   */
  readonly frameBytesTarget: number;
  /** Maximum bytes queued for one peer. Further messages are dropped, and appends are retried. */
  readonly gatheredBytesMax: number;
  /** Time after which a turn applies no further entry, so that costly entries cause no election. */
  readonly applyMsPerTurn: number;
  /** Maximum number of entries applied in one event loop turn, across all partitions. */
  readonly applyEntriesPerTurn: number;
  /** Maximum number of entries applied to one partition in one event loop turn. */
  readonly applyEntriesPerPartitionTurn: number;
  /**
   * Number of idle ticks after which a leader stops ticking and sending heartbeats for its
   * partition, until there is new work.
   */
  readonly quietAfterTicks: number;
  /** Applied entries between two snapshots of a partition. */
  readonly snapshotEntries: number;
  /**
   * Number of entries before the latest snapshot that compaction keeps, so that slightly lagging
   * followers can catch up without a snapshot.
   */
  readonly trailingEntries: number;
  /**
   * Maximum number of entries by which a learner may lag and still be promoted to voter. A learner
   * can fetch this many entries in one round trip. In a busy partition, it may instead lag by the
   * entries of half an election timeout.
   */
  readonly lateEntriesMax: number;
  /**
   * Maximum entries before the latest snapshot that the log retains for a slow subscriber, or for
   * a peer that is catching up from an earlier snapshot.
   */
  readonly lagEntriesMax: number;
  /**
   * Maximum number of snapshots that the node writes at the same time. Further snapshots are
   * queued.
   */
  readonly snapshotWritesMax: number;
  /** Maximum number of snapshots sent to peers at the same time. Further ones are queued. */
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
  /**
   * Interval at which the node persists the latest known write position of each peer's log. A peer
   * uses that position to detect that its disk was rolled back.
   */
  readonly keepMarksMs: number;
  /** Interval at which the node looks for history to remove. */
  readonly trimIntervalMs: number;
  /** The lasting delay from which a node can count as slow. See `SlownessDetector`. */
  readonly slowMs: number;
  /** How long a slow node must work normally before it leads again. Relapses lengthen it. */
  readonly slowReturnMs: number;
  /** How long a slow node keeps a leadership that was transferred to it on purpose. */
  readonly slowLeaderMs: number;
  /**
   * Maximum bytes that wait for a log write which has been running for an election timeout. Beyond
   * that, followers drop their messages until the write ends.
   */
  readonly unwrittenBytesMax: number;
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
  gatheredBytesMax: 16 * 1024 * 1024,
  applyMsPerTurn: 50,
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
  trimIntervalMs: 500,
  slowMs: 200,
  slowReturnMs: 30_000,
  slowLeaderMs: 60_000,
  unwrittenBytesMax: 16 * 1024 * 1024,
};

/**
 * Number of ticks per heartbeat interval. Two ticks give a timer resolution that is fine enough, at
 * negligible CPU cost.
 */
export const HEARTBEAT_TICKS = 2;

interface TickTimes {
  readonly tickMs: number;
  readonly electionTicks: number;
}

export function computeTickTiming(limits: NodeLimits): TickTimes {
  const tickMs = limits.heartbeatMs / HEARTBEAT_TICKS;
  return { tickMs, electionTicks: Math.max(3, Math.round(limits.electionMs / tickMs)) };
}
