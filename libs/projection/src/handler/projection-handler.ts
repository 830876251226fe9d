import type { CommittedEvent, StoredRecord } from '@metad/eventsourcing';
import type { Row, TableShape } from '../table/table-shape.js';

/**
 * Collects the table rows that a projection's handler produces for a change. The rows are written
 * to PostgreSQL later, in one transaction with the rows of other changes.
 */
export interface RowSink {
  /**
   * Replaces a record's old rows (`before`) with its new rows (`after`). Rows with the same key are
   * overwritten, and rows that are only in `before` are deleted. `before` must be exactly the rows
   * that were produced for the record's previous state, because they are subtracted from the
   * table's checksum.
   */
  replace(table: TableShape, before: readonly Row[], after: readonly Row[]): void;
  /** Adds a row to an append-only table. */
  append(table: TableShape, row: Row): void;
}

/**
 * A projection turns committed events into rows. Its class is marked with `@Projection` and
 * `@EventsHandler`. `handle` is called in log order, one event at a time. It must be synchronous and
 * depend only on its arguments, so that a rebuild produces the same rows.
 */
export interface ProjectionHandler {
  /** The kind of record that this projection covers. Omitted if it covers several kinds. */
  readonly kind?: string;
  handle(event: CommittedEvent, rows: RowSink): void;
  /**
   * Returns the rows for a record's current state. Implement it if the rows depend only on current
   * records: it enables rebuilds from a snapshot and verification against the state machine.
   * History projections omit it.
   */
  rowsOf?(record: StoredRecord): readonly TableRows[];
  /** Adds the initial history rows for a record when a history is rebuilt from a snapshot. */
  beginWith?(record: StoredRecord, rows: RowSink): void;
}

export interface TableRows {
  readonly table: TableShape;
  readonly rows: readonly Row[];
}

/** What happens to a projection when its handler throws. A change is never skipped silently. */
export type FailurePolicy =
  /** The projection stops before the failing entry. Other projections continue. */
  | 'halt'
  /** The failing change and all later changes of its record wait, in order, as dead letters. */
  | 'park';

/**
 * Identifies the revision of the record kind's declaration from which a projection was created.
 * Needed for projections whose declaration can change while records exist.
 */
interface DeclarationGenerations {
  /**
   * The generation (revision number of the cluster's set of record kinds) in which the projection's
   * kind was created. It distinguishes the kind from a later kind with the same name. Null for a
   * custom projection that is compiled into the application.
   */
  readonly since: number | null;
  /**
   * The generation (revision number of the cluster's set of record kinds) in which the projection's
   * kind last changed, or 0.
   */
  readonly generation: number;
}

/** A projection's name, tables, failure policy and handler. */
export interface ProjectionDefinition {
  readonly name: string;
  readonly tables: readonly TableShape[];
  readonly onFailure: FailurePolicy;
  /**
   * Names of the event classes that the projection handles. Null means every event except lease
   * renewals (`LEASE_PROLONGED_EVENT`).
   */
  readonly events: ReadonlySet<string> | null;
  readonly handler: ProjectionHandler;
  /**
   * Identifies the declaration of a projection that can be added while records already exist. The
   * first table of such a projection is filled from the existing records before queries can use it.
   * Omitted for the projection of a record kind that is compiled into the binary.
   */
  readonly applied?: DeclarationGenerations;
}
