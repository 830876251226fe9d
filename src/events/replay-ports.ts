import type { AppliedEntry, StoredRecord } from '@metad/eventsourcing';
import type { LogIndex, LogTime, PartitionId } from '@metad/foundation';
import type { Entry, SnapshotMeta, StateMachine } from '@metad/raft';
import type { KindChoice } from '@metad/state-machine';
import type { RetentionHorizon } from '@metad/reads';

/** Reads committed entries from the Raft log, or from the archive if they are older. */
export interface CommittedLog {
  /**
   * Returns consecutive log entries, starting at index `from`. Their total size is at most
   * `bytesMax`, except that a single larger entry is still returned. Returns an empty list if
   * `from` is not committed yet. Returns null if that entry is in neither the log nor the archive.
   */
  read(partition: PartitionId, from: LogIndex, bytesMax: number): Promise<readonly Entry[] | null>;
}

export interface StoredStateMachineSnapshot {
  readonly meta: SnapshotMeta;
  /** Streams the snapshot data in verified chunks. Throws if the data is corrupt. */
  open(): AsyncIterable<Uint8Array>;
}

export interface StoredSnapshotFinder {
  /**
   * Returns the newest retained snapshot whose index is at most `atMost`, or null if there is none.
   */
  newest(partition: PartitionId, atMost: LogIndex): Promise<StoredStateMachineSnapshot | null>;
}

/** A separate state machine that is used only to replay past log entries. Clients never read it. */
export interface LogReplayStateMachine extends Pick<
  StateMachine,
  'apply' | 'restore' | 'appliedIndex'
> {
  /**
   * Returns the state machine's current records in any order. Later log entries do not affect
   * the result. If `kind` is given, the records of other kinds may be omitted. If `namespace` is
   * given, those of other namespaces are omitted.
   */
  records(kind?: KindChoice, namespace?: string | null): Iterable<StoredRecord>;
  /** Returns the timestamp of the last applied entry that has one. */
  logTime?(): LogTime;
  /** Returns a hash of all records. */
  digest(): string;
}

/** Creates a replay state machine that passes every applied entry to `onApplied`. */
type ReplayMachineFactory = (
  partition: PartitionId,
  onApplied: (entry: AppliedEntry) => void,
) => LogReplayStateMachine;

export const NO_HORIZON: RetentionHorizon = { index: 0, at: 0 };

export interface LogReplayDependencies {
  readonly log: CommittedLog;
  readonly snapshots: StoredSnapshotFinder;
  readonly machine: ReplayMachineFactory;
  /** Returns the state machine of this node's replica of the partition, or null if there is none. */
  replica(partition: PartitionId): Pick<LogReplayStateMachine, 'appliedIndex' | 'digest'> | null;
  /** Returns the retention horizon that this node's replica of the partition has applied. */
  horizon?(partition: PartitionId): RetentionHorizon;
  /**
   * Returns monotonic time in milliseconds, which a replay uses to decide when to yield to the
   * event loop.
   */
  monotonic(): number;
}

/**
 * Injection token for `LogReplayDependencies`: the log, the snapshots and the state machine factory
 * that a log replay needs.
 */
export const LOG_REPLAY_DEPENDENCIES = Symbol('ReplayPorts');
