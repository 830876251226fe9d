import type { LogIndex, NodeName, PartitionId, Term } from '@metad/foundation';
import type { Entry, SnapshotMeta } from '../core/index.js';

/**
 * The application's state machine for one partition. `apply` is called synchronously, in index
 * order, once for every committed entry, including no-ops and membership changes.
 */
export interface StateMachine {
  /** True if the partition's entries may use the last disk space that a node keeps in reserve. */
  readonly isUrgent?: boolean;
  /**
   * Applies one entry and returns the result for the proposer's `applied` callback. `attachment` is
   * the value passed to `propose`, such as the parsed command. It is undefined on other nodes and
   * after a restart, so it must not affect the result. Throwing stops the partition on this node.
   */
  apply(entry: Entry, attachment: unknown): unknown;
  /** Returns the index of the last applied entry. */
  appliedIndex(): LogIndex;
  /**
   * Returns the retention horizon: the index up to which log entries are to be removed, or 0 if all
   * entries are kept. The horizon is part of the replicated state, never decreases, and is at most
   * `appliedIndex()`.
   */
  horizonIndex?(): LogIndex;
  /** Returns the indexes to which the horizon is expected to move later, in ascending order. */
  futureHorizons?(): readonly LogIndex[];
  /**
   * Captures a consistent snapshot of the state at `appliedIndex()`. The snapshot's data can be
   * streamed while further entries are applied.
   */
  capture(): StateSnapshot;
  /** Replaces the whole state with a snapshot. */
  restore(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<void>;
}

export interface StateSnapshot {
  readonly index: LogIndex;
  /**
   * The cost of writing this snapshot, expressed as the number of log entries that could be applied
   * in the same time. The node applies at least that many entries before it takes the next
   * snapshot. A snapshot therefore never costs more than the log replay that it saves.
   */
  readonly entriesWorth?: number;
  chunks(): AsyncIterable<Uint8Array>;
  /** Frees the snapshot's resources. Called exactly once, even if writing it failed. */
  release(): void;
}

/** Creates a partition's state machine when the node opens or creates the partition. */
export type StateMachineFactory = (partition: PartitionId) => StateMachine;

/** Receives the result of a Raft proposal. Exactly one of the methods is called, exactly once. */
export interface ProposalObserver {
  /**
   * The proposal was committed and applied on this node. `result` is the return value of `apply`.
   */
  applied(result: unknown, index: LogIndex, term: Term): void;
  /** The proposal will certainly never be applied, for example because this node is not leader. */
  dropped(reason: ProposalDropReason, leader: NodeName | null): void;
  /** The proposal may or may not take effect, for example after a timeout or a shutdown. */
  unknown(reason: string): void;
}

export type ProposalDropReason =
  | 'notLeader'
  | 'noLeader'
  | 'overloaded'
  | 'replaced'
  | 'transferring'
  | 'stopping'
  | 'storageFull'
  | 'noPartition'
  /** The membership change is not valid for the current configuration. */
  | 'invalid'
  /** The command is too large to fit in a frame to the other nodes. */
  | 'tooLarge';
