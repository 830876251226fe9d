import type { LogIndex, PartitionId } from '@metad/foundation';
import type { ProjectionCursor } from '../checkpoint/checkpoint.js';
import type { SqlSession } from '../postgres/sql-database.js';
import type { ProjectionVersion, VersionedTable } from '../processor/projection-version.js';
import type { TimeSlicer } from '../processor/time-slicer.js';
import { rowHash } from '../table/row-digest.js';
import { RowSumAccumulator } from '../table/row-sum-accumulator.js';
import { parseRowText } from '../table/row-text.js';
import { rowKeyOf, type Row, type ProjectionTableDefinition } from '../table/table-shape.js';
import { recordPages, type RecordStream } from './record-pages.js';
import { scanTableRows } from './row-scan.js';

export interface RowDifference {
  readonly table: string;
  readonly partition: PartitionId;
  readonly key: readonly string[];
  readonly difference: 'missing' | 'unexpected' | 'changed';
  /** The names of the columns whose stored values are wrong. Set only if the row is `changed`. */
  readonly columns?: readonly string[];
}

/** Maximum number of differing keys that a verification report lists. */
export const maxReportedDifferences = 100;

export interface PartitionRowScanParams {
  readonly session: SqlSession;
  readonly version: ProjectionVersion;
  readonly partition: PartitionId;
  readonly slices: TimeSlicer;
}

/** Calls `visit` once for each row that the state machine's records should produce. */
type ExpectedRows = (visit: (table: VersionedTable, row: Row) => void) => Promise<void>;

export function createExpectedRowIterator(
  version: ProjectionVersion,
  { partition, index }: ProjectionCursor,
  source: RecordSource,
  slices: TimeSlicer,
): ExpectedRows {
  return async (visit) => {
    const { records } = await source.recordsAt(partition, index);
    await forEachProjectedRow(version, records, slices, visit);
  };
}

/**
 * Calls `visit` for each row that the records produce. Yields the event loop regularly, because a
 * partition may hold hundreds of thousands of records.
 */
export async function forEachProjectedRow(
  version: ProjectionVersion,
  records: RecordStream,
  slices: TimeSlicer,
  visit: (table: VersionedTable, row: Row) => void,
): Promise<void> {
  const { handler } = version.definition;
  const summed = version.tables.filter(({ shape }) => shape.writes === 'sum');
  const sums = new Map(summed.map((table) => [table, new RowSumAccumulator(table.shape)]));
  for await (const page of recordPages(records)) {
    for (const record of page) {
      for (const { table: shape, rows } of handler.rowsOf?.(record) ?? []) {
        const table = version.tableOf(shape);
        const added = sums.get(table);
        for (const row of rows) {
          if (added) added.add(row, 1n);
          else visit(table, row);
        }
      }
      if (slices.isOver) await slices.next();
    }
  }
  for (const [table, added] of sums) for (const row of added.rows()) visit(table, row);
}

export interface RecordSource {
  recordsAt(partition: PartitionId, index: LogIndex): Promise<{ readonly records: RecordStream }>;
}

/**
 * Finds the stored rows that differ from the state machine's records. First hashes the expected
 * rows, and then compares the stored rows with those hashes. If any rows differ, reads the records
 * again to find out which columns differ.
 */
export async function findRowDifferences(
  scan: PartitionRowScanParams,
  expected: ExpectedRows,
): Promise<RowDifferenceCollector> {
  const { session, version, partition, slices } = scan;
  const hashes = new Map(version.tables.map((table) => [table, new Map<string, string>()]));
  await expected((table, row) => {
    hashes.get(table)?.set(rowKeyOf(table.shape, row), rowHash(table.seed, row));
  });
  const found = new RowDifferenceCollector(partition);
  const changed = new Map<string, Row>();
  for (const [table, missing] of hashes) {
    for await (const rows of scanTableRows(session, table, partition)) {
      for (const { text } of rows) {
        const row = parseRowText(table.shape.columns, text);
        const key = rowKeyOf(table.shape, row);
        const hash = missing.get(key);
        missing.delete(key);
        if (hash === undefined) found.add(table, key, 'unexpected');
        else if (hash !== rowHash(table.seed, row)) {
          // Keep only as many rows as a report can list. The others are just counted.
          if (changed.size < maxReportedDifferences) changed.set(`${table.name} ${key}`, row);
          else found.count += 1;
        }
        if (slices.isOver) await slices.next();
      }
    }
    for (const key of missing.keys()) found.add(table, key, 'missing');
  }
  if (changed.size > 0) {
    await expected((table, row) => {
      const key = rowKeyOf(table.shape, row);
      const other = changed.get(`${table.name} ${key}`);
      if (other) found.add(table, key, 'changed', differingColumns(table.shape, row, other));
    });
  }
  return found;
}

export const differingColumns = (
  { columns }: ProjectionTableDefinition,
  row: Row,
  other: Row,
): string[] => columns.filter((_column, at) => row[at] !== other[at]).map(({ name }) => name);

/** Counts the differing rows of a partition, and lists the first `maxReportedDifferences`. */
export class RowDifferenceCollector {
  readonly all: RowDifference[] = [];
  count = 0;

  constructor(private readonly partition: PartitionId) {}

  get isFull(): boolean {
    return this.all.length >= maxReportedDifferences;
  }

  add(
    { name: table }: VersionedTable,
    key: string,
    difference: RowDifference['difference'],
    columns?: readonly string[],
  ): void {
    this.count += 1;
    if (this.isFull) return;
    const found = { table, partition: this.partition, key: key.split('\u0000'), difference };
    this.all.push(columns ? { ...found, columns } : found);
  }
}
