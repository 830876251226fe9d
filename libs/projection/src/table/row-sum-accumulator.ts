import {
  rowKeyOf,
  type ColumnValue,
  type Row,
  type ProjectionTableDefinition,
} from './table-shape.js';

interface Sum {
  readonly row: Row;
  readonly totals: bigint[];
}

/**
 * Accumulates the changes to an aggregate table, by row key. When a record changes, its old values
 * are subtracted and its new values are added. No stored row has to be read, and the order of the
 * changes does not matter.
 *
 * Each row holds a key, the number of records with that key (`records`), and the sums of their
 * values. For example, the row (n1, 2, 70) means that two records have the key n1 and that their
 * values total 70.
 *
 * A row is deleted when its record count reaches 0. A row whose sums are 0 is otherwise kept. Each
 * partition has its own rows, so that each row has one writer at a time and can be verified.
 */
export class RowSumAccumulator {
  private readonly sums = new Map<string, Sum>();

  constructor(private readonly shape: ProjectionTableDefinition) {}

  add(row: Row, times: bigint): void {
    const { keyColumns } = this.shape;
    const key = rowKeyOf(this.shape, row);
    let sum = this.sums.get(key);
    if (!sum) {
      sum = { row, totals: new Array<bigint>(row.length - keyColumns).fill(0n) };
      this.sums.set(key, sum);
    }
    const { totals } = sum;
    for (let at = 0; at < totals.length; at += 1) {
      totals[at] = (totals[at] ?? 0n) + times * BigInt(row[keyColumns + at] ?? 0);
    }
  }

  /** Returns one row per key with the accumulated changes. Omits keys whose changes cancel out. */
  rows(): readonly Row[] {
    const rows: Row[] = [];
    for (const { row, totals } of this.sums.values()) {
      if (totals.every((total) => total === 0n)) continue;
      const key: readonly ColumnValue[] = row.slice(0, this.shape.keyColumns);
      rows.push(key.concat(totals.map(String)));
    }
    return rows;
  }
}
