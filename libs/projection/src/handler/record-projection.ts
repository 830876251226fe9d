import type { CommittedEvent, StoredRecord, Value } from '@metad/eventsourcing';
import type { ProjectionHandler, RowSink, TableRows } from './projection-handler.js';
import type { Row, TableShape } from '../table/table-shape.js';

const NO_ROWS: readonly Row[] = [];

/**
 * A projection whose rows are a function of one record as it stands. A kind says which columns and
 * which cells; changes, deletions, snapshots and verification all follow from that.
 */
export abstract class RecordProjection<V extends Value> implements ProjectionHandler {
  abstract readonly kind: string;
  protected abstract readonly table: TableShape;

  /** Pure: the same record gives the same rows on every node and in every rebuild. */
  protected abstract rows(record: StoredRecord<V>): readonly Row[];

  handle({ kind, before, after }: CommittedEvent, rows: RowSink): void {
    if (kind !== this.kind) return;
    const old = before ? this.rowsFor(before) : NO_ROWS;
    const made = after ? this.rowsFor(after) : NO_ROWS;
    rows.replace(this.table, old, made);
  }

  rowsOf(record: StoredRecord): readonly TableRows[] {
    if (record.kind !== this.kind) return [];
    return [{ table: this.table, rows: this.rowsFor(record) }];
  }

  private rowsFor(record: StoredRecord): readonly Row[] {
    // The kind was compared: its records have its values.
    return this.rows(record as StoredRecord<V>);
  }
}
