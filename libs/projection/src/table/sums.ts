import { rowKeyOf, type ColumnValue, type Row, type TableShape } from './table-shape.js';

interface Sum {
  readonly row: Row;
  readonly totals: bigint[];
}

/**
 * Adds up rows by key for a table of sums. A change subtracts the record's old contribution and
 * adds its new one, so no stored row has to be read and the order does not matter.
 *
 *     key …   records   sums …
 *     n1      2         70       two records have the key n1, and their values total 70
 *
 * A row is deleted when its `records` count reaches 0, but not when only its sums do. Each
 * partition has its own rows, so that they have one writer at a time and can be verified.
 */
export class RowSumAccumulator {
  private readonly sums = new Map<string, Sum>();

  constructor(private readonly shape: TableShape) {}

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

  /** Returns the summed rows, except those whose totals are all zero. */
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
