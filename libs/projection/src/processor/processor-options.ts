import type { AppliedEntry } from '@metad/eventsourcing';
import type { BackoffOptions, Clock, PartitionId } from '@metad/foundation';
import type { WholeReadPorts } from '../cut/whole-read-ports.js';
import type { ProjectionEventBus } from '../handler/projection-event-delivery.js';
import type { SqlDatabase } from '../postgres/sql-database.js';
import { defaultBackoff } from './delivery.js';
import type { ProjectionLogEntrySource } from './entry-source.js';
import type { ProjectionVersion } from './projection-version.js';
import type { SharedTableHintBroadcaster } from '../shared/table-hints.js';

export interface ProjectionProcessorDependencies {
  /** The entries of this node's own replicas. The head of any other partition is 0. */
  readonly source: ProjectionLogEntrySource;
  readonly eventBus: ProjectionEventBus;
  readonly database: SqlDatabase;
  readonly clock: Clock;
  readonly incarnation: string;
  partitions(): readonly PartitionId[];
  /**
   * Returns true if this node should write the partition's rows, and false if another node should.
   * If this callback is omitted, this node writes all partitions.
   */
  writes?(partition: PartitionId): boolean;
  /**
   * Returns false if this node's replica of a partition is gone, or is still copying the history of
   * other replicas. Entries that such a replica lacks are not lost. Defaults to true.
   */
  hasHistory?(partition: PartitionId): boolean;
  /** If omitted, batches may end inside a transaction, and no table is marked as whole. */
  readonly wholeReads?: WholeReadPorts;
  /** Notifications between nodes that share the tables. Without them, nodes rely on polling. */
  readonly hints?: SharedTableHintBroadcaster;
  /**
   * Checks that the checkpoints loaded from the database belong to this cluster's log. If they do
   * not, sets `version.fault`, which stops the projection.
   */
  inspect?(version: ProjectionVersion, incarnations: ReadonlySet<string>): Promise<void>;
  /** Returns true if a read failed because the entries after the cursor have been compacted. */
  isCompacted?(error: unknown): boolean;
  /** Called with the entries whose rows were committed, in order per partition. Must not throw. */
  onWritten?(entries: readonly AppliedEntry[]): void;
  /**
   * Reports a projection failure to the operator. Retries that fail the same way are not reported.
   */
  onTrouble?(reason: string, error: unknown): void;
}

export interface ProjectionProcessorOptions {
  readonly changesMax: number;
  readonly readEntriesMax: number;
  /** Interval between batches while no reader is waiting for rows. */
  readonly gatherMs: number;
  /** Minimum interval between batches. */
  readonly lingerMs: number;
  /**
   * How many milliseconds the projection processor may run before it yields the event loop, so that
   * Raft processing is not delayed.
   */
  readonly sliceMs: number;
  readonly backoff: BackoffOptions;
}

export const defaultProcessorOptions: ProjectionProcessorOptions = {
  changesMax: 4_000,
  readEntriesMax: 512,
  gatherMs: 100,
  lingerMs: 15,
  sliceMs: 4,
  backoff: defaultBackoff,
};
