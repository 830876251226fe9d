import type { PartitionId } from '@metad/foundation';
import type { ProjectionCursor } from '../checkpoint/checkpoint.js';
import type { VersionedTable } from '../processor/projection-version.js';
import { RowSumAccumulator } from './row-sum-accumulator.js';
import { rowKeyOf, type Row } from './table-shape.js';

export interface PartitionedRow {
  readonly partition: PartitionId;
  readonly row: Row;
}

/** The last write to one key in a batch. */
interface Write extends PartitionedRow {
  readonly isDelete: boolean;
}

/**
 * Buffers the writes of one batch to one table.
 *
 * Appended rows are sent with COPY and replaced rows as binary arrays, because escaping and small
 * statements would dominate the cost.
 */
export class RowBuffer {
  private readonly writes = new Map<string, Write>();
  private lines = '';
  private readonly sums = new Map<ProjectionCursor, RowSumAccumulator>();

  constructor(readonly table: VersionedTable) {}

  get isEmpty(): boolean {
    return this.writes.size === 0 && this.lines === '' && this.sums.size === 0;
  }

  put({ partition }: ProjectionCursor, row: Row): void {
    this.writes.set(rowKeyOf(this.table.shape, row), { partition, row, isDelete: false });
  }

  remove({ partition }: ProjectionCursor, row: Row): void {
    this.writes.set(rowKeyOf(this.table.shape, row), { partition, row, isDelete: true });
  }

  /** Buffers a row for an append-only table. `text` is the row in COPY's text format. */
  append(cursor: ProjectionCursor, text: string): void {
    this.lines += `${text}\t${cursor.partition}\n`;
  }

  /**
   * Adds a row's values to the buffered totals for its key in an aggregate table. Subtracts the
   * values if `times` is -1.
   */
  add(cursor: ProjectionCursor, row: Row, times: bigint): void {
    let sums = this.sums.get(cursor);
    if (!sums) this.sums.set(cursor, (sums = new RowSumAccumulator(this.table.shape)));
    sums.add(row, times);
  }

  /** Returns the amounts to add to the totals stored in an aggregate table. */
  added(): readonly PartitionedRow[] {
    const rows: PartitionedRow[] = [];
    for (const [{ partition }, sums] of this.sums) {
      for (const row of sums.rows()) rows.push({ partition, row });
    }
    return rows;
  }

  /** Returns the buffered rows of an append-only table as input for `COPY`, one line per row. */
  appended(): string {
    return this.lines;
  }

  /** Returns the buffered rows to insert or overwrite. */
  upserts(): readonly PartitionedRow[] {
    return [...this.writes.values()].filter(({ isDelete }) => !isDelete);
  }

  /** Returns the buffered rows to delete. */
  deletes(): readonly PartitionedRow[] {
    return [...this.writes.values()].filter(({ isDelete }) => isDelete);
  }
}
