import type { CommittedEvent, StoredRecord } from '@metad/eventsourcing';
import type { Row, ProjectionTableDefinition } from '../table/table-shape.js';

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
  replace(table: ProjectionTableDefinition, before: readonly Row[], after: readonly Row[]): void;
  /** Adds a row to an append-only table. */
  append(table: ProjectionTableDefinition, row: Row): void;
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
  /**
   * Adds the first history rows for a record that is loaded from a snapshot. Called when a history
   * table is rebuilt from a snapshot, so that the record's earlier changes are not replayed.
   */
  beginWith?(record: StoredRecord, rows: RowSink): void;
}

export interface TableRows {
  readonly table: ProjectionTableDefinition;
  readonly rows: readonly Row[];
}

/**
 * Records when a projection's record kind was created and when it last changed. Both values are
 * revision numbers ("generations") of the cluster's set of record kinds. Only projections whose
 * declaration can change while records exist need them.
 */
interface DeclarationGenerations {
  /**
   * The revision of the cluster's kind declarations in which this projection's record kind was
   * created. If a kind is removed and created again with the same name, this number tells the two
   * apart. Null for a custom projection that is compiled into the application.
   */
  readonly since: number | null;
  /**
   * The revision of the cluster's kind declarations in which this projection's record kind last
   * changed. It is 0 for a custom projection.
   */
  readonly generation: number;
}

/**
 * A projection's name, tables and handler. If the handler throws, the projection stops before the
 * failing entry, and the other projections continue.
 */
export interface ProjectionDefinition {
  readonly name: string;
  readonly tables: readonly ProjectionTableDefinition[];
  /**
   * Names of the event classes that the projection handles. Null means every event except lease
   * renewals (`LEASE_PROLONGED_EVENT_TYPE`).
   */
  readonly events: ReadonlySet<string> | null;
  readonly handler: ProjectionHandler;
  /**
   * Set if the projection can be added to a cluster that already has records. A rebuild must then
   * fill the projection's first tables before queries can use them. The value identifies the
   * revision of the projection's declaration. Omitted for the projections of record kinds that are
   * compiled into the binary.
   */
  readonly applied?: DeclarationGenerations;
  /**
   * True for a built-in projection that schemas of earlier releases lack. In a schema that already
   * has tables, a rebuild creates the projection's tables, so that the other projections neither
   * wait for a replay of the whole log nor stop if the tables cannot be created.
   */
  readonly isLateAddition?: boolean;
  /**
   * True if the `pastCondition` of the columns reflects all earlier declarations of the kind. Opening
   * the tables then replaces the `_as_of` function, which a node that knew less may have created.
   */
  readonly hasCompleteFieldHistory?: boolean;
  /** Returns true once the tables should have their `wideViews`, even if no row needs them yet. */
  readonly needsWideViews?: () => boolean;
}

/**
 * Returns true if a projection is defined in code, and false if it belongs to a record kind that
 * was declared at runtime.
 */
export const isCompiledInProjection = ({ applied }: ProjectionDefinition): boolean =>
  (applied?.since ?? null) === null;
