import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { HistoryHorizon } from '../checkpoint/history-horizon.js';
import type { SqlDatabase } from '../postgres/sql-database.js';
import type { ProjectionLogEntrySource, ProjectionLogReader } from '../processor/entry-source.js';
import type { ProjectionProcessor } from '../processor/projection-processor.js';
import type { ProjectionJobThrottle } from './job-throttle.js';
import type { InheritedRows } from './snapshot-load.js';
import type { PartitionRecordsAtLogIndex, StateMachineRecordSource } from './verification.js';

export interface RebuildPorts {
  readonly source: ProjectionLogEntrySource & RebuildRecordSource;
  readonly database: SqlDatabase;
  readonly processor: ProjectionProcessor;
  readonly clock: Clock;
  readonly incarnation: string;
  partitions(): readonly PartitionId[];
  /** Returns a partition's commit index in the cluster, or null if it cannot be determined now. */
  committed(partition: PartitionId): Promise<LogIndex | null>;
  /** Returns a partition's current records of a kind, or of all kinds if `kind` is null. */
  present(
    partition: PartitionId,
    kind: string | null,
  ): PartitionRecordsAtLogIndex | Promise<PartitionRecordsAtLogIndex>;
  /** Returns true if the partition's entries come from another node. Defaults to false. */
  isRemote?(partition: PartitionId): boolean;
  /** Returns true if a read failed because no replica of the partition could answer. */
  isUnreachable?(error: unknown): boolean;
  /** Returns true if a read failed because the log entries have been compacted. */
  isCompacted?(error: unknown): boolean;
  /** Removes erased rows from the existing history tables, before a rebuild can copy them. */
  applyMissedErasures?(throttle: ProjectionJobThrottle): Promise<void>;
  /** Logs a problem that does not end the job. */
  onTrouble?(reason: string, error: unknown): void;
}

export interface RebuildRecordSource extends StateMachineRecordSource {
  /**
   * Makes the head and the horizon of partitions current. Without this call, both are only lower
   * bounds for a partition that has no local replica.
   */
  refresh?(partitions: readonly PartitionId[]): Promise<void>;
  /** Reports the new entries of a remote partition to `onAdvance`, until `reader` is released. */
  follow?(partition: PartitionId, reader: ProjectionLogReader): void;
  /** Frees the entries and replays that are kept for a reader. */
  release?(reader: ProjectionLogReader): void;
  /** Returns the partition's replicated horizon, up to which history is given up. */
  horizon(partition: PartitionId): HistoryHorizon;
  /** Returns the records in the partition's newest snapshot, or null if there is no snapshot. */
  atSnapshot(partition: PartitionId): Promise<PartitionRecordsAtLogIndex | null>;
  /**
   * Returns the records in the oldest snapshot after which no log entry is missing, or null if the
   * partition's whole log exists.
   */
  atOldestSnapshot(partition: PartitionId): Promise<PartitionRecordsAtLogIndex | null>;
}

/** What a rebuild needs from the `JobGroup` with which it shares its load. */
export interface RebuildGroup {
  /** True while the rebuild must leave new entries in its backlog. */
  readonly defersBacklog: boolean;
  /** Returns the database to which the rebuild writes its next batch. */
  databaseForBatch(database: SqlDatabase): SqlDatabase;
  /**
   * Ends the rebuild's shared reads, and returns true if it is its turn to finish. While `isBlocked`
   * returns true, another rebuild may then begin to finish too.
   */
  tryToFinish(isBlocked: () => boolean): boolean;
}

export interface RebuildOptions {
  /**
   * Where the rebuild starts. `log` replays every entry that still exists, from the partition's base
   * or from the beginning. `snapshot` loads the newest state and then replays the log after it.
   */
  readonly source: 'log' | 'snapshot';
  readonly changesMax?: number;
  readonly group?: RebuildGroup | undefined;
  /**
   * Set to false to skip comparing the rebuilt tables with the live tables, when the live tables
   * are known to be unreliable.
   */
  readonly compareWithLive?: boolean;
  /**
   * True if a node needs the new tables and has started the rebuild by itself. History tables then
   * start from the oldest usable snapshot instead of the newest, so that they get every change that
   * can still be replayed. The rebuild also switches if it is slower than the writers, because
   * another attempt would be no faster.
   */
  readonly isAutomatic?: boolean;
  /** True if the tables were live before, so that most of their rows do not come from this job. */
  readonly isRollback?: boolean;
  /** Supplies existing rows that a rebuild from a snapshot uses in place of the snapshot's records. */
  readonly inherit?: (partition: PartitionId) => Promise<InheritedRows | null>;
  /**
   * Supplies the live history rows up to `state`, for a rebuild from the log that cannot replay all
   * the entries after the horizon. Resolves to null if the live table needs to supply none.
   */
  readonly keepHistory?: (
    partition: PartitionId,
    state: PartitionRecordsAtLogIndex,
  ) => Promise<InheritedRows | null>;
}
