import type { CommittedEvent, StoredRecord } from '@metad/eventsourcing';
import type { Row, TableShape } from '../table/table-shape.js';

/** Where a handler puts the rows of one change. Nothing reaches the database before the batch. */
export interface RowSink {
  /**
   * The rows that a record had and those that it has now. Rows of the same key are replaced, rows
   * that are only in `before` are deleted. Both must be what the same function made of the record
   * before and after the change: the digest moves by their difference.
   */
  replace(table: TableShape, before: readonly Row[], after: readonly Row[]): void;
  /** Adds a row to a table that is only ever added to. */
  append(table: TableShape, row: Row): void;
}

/**
 * A projection turns committed events into rows. Its class is marked with `@Projection` and
 * `@EventsHandler`. `handle` is called in log order, one event at a time. It must be synchronous and
 * depend only on its arguments, so that a rebuild produces the same rows.
 */
export interface ProjectionHandler {
  /** The only kind whose records have rows; left out where several have. */
  readonly kind?: string;
  handle(event: CommittedEvent, rows: RowSink): void;
  /**
   * The rows of a record as it stands, when the projection is a function of the present records
   * alone. It allows a rebuild from a snapshot and verification against the state machine. Absent
   * when rows tell of the past (history).
   */
  rowsOf?(record: StoredRecord): readonly TableRows[];
  /** For rows that tell of the past: what stands for the past of a record found in a snapshot. */
  beginWith?(record: StoredRecord, rows: RowSink): void;
}

export interface TableRows {
  readonly table: TableShape;
  readonly rows: readonly Row[];
}

/** What a handler that fails does to its projection. Never skips silently. */
export type FailurePolicy =
  /** The projection stops before that entry; others go on. */
  | 'halt'
  /** That record's changes, this one and all later ones, wait in order as dead letters. */
  | 'park';

/** What an application has declared, and may declare otherwise while there are records. */
interface AppliedSource {
  /**
   * Generation of all kinds at which its kind came: another kind of the same name has another one.
   * Null for a projection that the application's program brings.
   */
  readonly since: number | null;
  /** The same at which it changed last, or 0. */
  readonly generation: number;
}

/** A projection as found in the application. */
export interface ProjectionDefinition {
  readonly name: string;
  readonly tables: readonly TableShape[];
  readonly onFailure: FailurePolicy;
  /** Names of the event classes it handles; null means every event, but no `PROLONGED`. */
  readonly events: ReadonlySet<string> | null;
  readonly handler: ProjectionHandler;
  /**
   * Left out where the program brings the kind. The first table of all others is filled from the
   * records that there are, and then put in use.
   */
  readonly applied?: AppliedSource;
}
