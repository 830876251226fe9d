import { createEvent, type AppliedEntry } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import { findErasedRows } from '../erasure/erased-rows.js';
import type { RowSink } from '../handler/projection-handler.js';
import type { ProjectionVersion, VersionedTable } from '../processor/projection-version.js';
import { parseRowText } from '../table/row-text.js';
import {
  rowKeyOf,
  encodeCopyRow,
  type Row,
  type ProjectionTableDefinition,
} from '../table/table-shape.js';
import {
  differingColumns,
  RowDifferenceCollector,
  type RowDifference,
  type PartitionRowScanParams,
} from './row-differences.js';
import { scanTableRows } from './row-scan.js';

/** Reads the log entries that are still available, for the verification of history tables. */
export interface RetainedLogEntryReader {
  /** Returns up to `entriesMax` consecutive entries after index `after`. */
  read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
  ): Promise<readonly AppliedEntry[]>;
  /** Returns the log index just before the partition's oldest entry that can still be read. */
  lowestCursor(partition: PartitionId): Promise<LogIndex>;
}

/** Number of log entries compared at a time, which limits memory use. */
const entriesMax = 1_000;

/**
 * Finds the rows of a history table that differ from the log, up to index `end`. Regenerates the
 * expected rows from the log and compares them with the stored rows, one range of indexes at a
 * time. Ignores log entries that are no longer available, and entries older than the snapshot from
 * which the table was built. A row that a later entry erases is not reported as missing.
 */
export async function compareHistoryTableWithLog(
  { session, version, partition, slices }: PartitionRowScanParams,
  source: RetainedLogEntryReader,
  end: LogIndex,
): Promise<readonly RowDifference[]> {
  const found = new RowDifferenceCollector(partition);
  const early = new RowDifferenceCollector(partition);
  let hasBegun = false;
  /** The lowest log index at which a stored history row equals the row computed from the log. */
  let first = Number.POSITIVE_INFINITY;
  let after = await source.lowestCursor(partition);
  let isErased: ((row: Row) => boolean) | undefined;
  while (after < end && !found.isFull) {
    const read = await source.read(partition, after, Math.min(entriesMax, end - after));
    const last = read.at(-1);
    if (!last) break;
    const { rows: made, begins } = regenerateHistoryRows(version, read);
    for (const [table, missing] of made) {
      for await (const rows of scanTableRows(session, table, partition, {
        after,
        to: last.index,
      })) {
        for (const { text } of rows) {
          const row = parseRowText(table.shape.columns, text);
          const key = rowKeyOf(table.shape, row);
          const expected = missing.get(key);
          missing.delete(key);
          if (expected && encodeCopyRow(expected) === encodeCopyRow(row))
            first = Math.min(first, indexOf(row));
          else if (begins.has(encodeCopyRow(row))) hasBegun = true;
          else if (!expected) found.add(table, key, 'unexpected');
          else found.add(table, key, 'changed', differingColumns(table.shape, expected, row));
          if (slices.isOver) await slices.next();
        }
      }
      for (const [key, row] of missing) {
        isErased ??= await findErasedRows(source, partition, { after, end });
        if (isErased(row)) continue;
        (indexOf(row) < first ? early : found).add(table, key, 'missing');
      }
    }
    after = last.index;
  }
  return hasBegun ? found.all : [...early.all, ...found.all];
}

const indexOf = (row: Row): number => Number(row[0]);

interface HistoryRows {
  /** The history rows that the log entries should have produced, by table and key. */
  readonly rows: ReadonlyMap<VersionedTable, Map<string, Row>>;
  /**
   * The initial history rows that a rebuild from a snapshot would write for the records changed by
   * these log entries, encoded as text. A stored row that equals one of them is not reported as a
   * difference.
   */
  readonly begins: ReadonlySet<string>;
}

function regenerateHistoryRows(
  version: ProjectionVersion,
  entries: readonly AppliedEntry[],
): HistoryRows {
  const { handler } = version.definition;
  const rows = new Map(version.tables.map((table) => [table, new Map<string, Row>()]));
  const begins = new Set<string>();
  const sinkOf = (append: (shape: ProjectionTableDefinition, row: Row) => void): RowSink => ({
    append,
    replace: () => {
      throw new TypeError(`projection ${version.name} is append-only and cannot replace rows`);
    },
  });
  const made = sinkOf((shape, row) =>
    rows.get(version.tableOf(shape))?.set(rowKeyOf(shape, row), row),
  );
  const begun = sinkOf((_shape, row) => begins.add(encodeCopyRow(row)));
  for (const entry of entries) {
    for (const change of [...entry.changes, ...entry.prolonged]) {
      if (!version.handles(change.type)) continue;
      handler.handle(createEvent(change, entry), made);
      if (change.after) handler.beginWith?.(change.after, begun);
    }
  }
  return { rows, begins };
}
