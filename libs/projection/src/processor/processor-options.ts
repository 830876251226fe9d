import type { AppliedEntry } from '@metad/eventsourcing';
import type { Clock, PartitionId } from '@metad/foundation';
import type { ProjectionEventBus } from '../handler/projection-dispatch.js';
import type { SqlDatabase } from '../postgres/sql-database.js';
import { defaultBackOff, type BackOff } from './delivery.js';
import type { EntrySource } from './entry-source.js';
import type { ProjectionVersion } from './projection-version.js';
import type { TableHints } from '../shared/table-hints.js';

export interface ProcessorPorts {
  readonly source: EntrySource;
  readonly eventBus: ProjectionEventBus;
  readonly database: SqlDatabase;
  readonly clock: Clock;
  readonly incarnation: string;
  partitions(): readonly PartitionId[];
  /** False for a partition whose rows another node should write; absent: this one writes all. */
  writes?(partition: PartitionId): boolean;
  /** Of these, what nodes tell one another. Without it they find out by themselves, later. */
  readonly hints?: TableHints;
  /** Compares loaded checkpoints with the log, and sets the fault of versions that do not fit. */
  inspect?(version: ProjectionVersion, incarnations: ReadonlySet<string>): Promise<void>;
  /** True for the source's error that what follows a cursor is gone. */
  isCompacted?(error: unknown): boolean;
  /** Entries whose rows are in the database now, in order per partition. Must not throw. */
  onWritten?(entries: readonly AppliedEntry[]): void;
  /** A failure that an operator should read, once per occurrence. */
  onTrouble?(reason: string, error: unknown): void;
}

export interface ProcessorOptions {
  readonly changesMax: number;
  readonly readEntriesMax: number;
  /** From one batch to the next while nobody waits for rows. */
  readonly gatherMs: number;
  /** From one batch to the next at least. */
  readonly lingerMs: number;
  /** Work is cut into slices of about this length: the event loop belongs to consensus first. */
  readonly sliceMs: number;
  readonly backOff: BackOff;
}

export const defaultProcessorOptions: ProcessorOptions = {
  changesMax: 4_000,
  readEntriesMax: 512,
  gatherMs: 100,
  lingerMs: 15,
  sliceMs: 4,
  backOff: defaultBackOff,
};
