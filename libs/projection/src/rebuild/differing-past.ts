import { createEvent, type AppliedEntry } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';
import type { RowSink } from '../handler/projection-handler.js';
import type { ProjectionVersion, VersionedTable } from '../processor/projection-version.js';
import { keyOf, rowText, type Row, type TableShape } from '../table/table-shape.js';
import { Differences, differingColumns } from './differing-rows.js';
import type { KeyDifference, PartitionScan } from './differing-rows.js';
import { scanRows } from './row-scan.js';

/** The log, as far as it reaches back. */
export interface PastSource {
  /** Entries after `after`, contiguous, at most `entriesMax`. */
  read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
  ): Promise<readonly AppliedEntry[]>;
  /** The lowest index after which nothing is missing. */
  lowestCursor(partition: PartitionId): Promise<LogIndex>;
}

/** Compared at once: what is in memory of log and table. */
const entriesMax = 1_000;

/**
 * Compares rows that tell of the past: they are made again from the log up to `end`, and compared
 * piece by piece, since both are in the order of the log. Of what the log no longer tells, and of
 * what was before tables that began with a snapshot, nothing is named.
 */
export async function differingPast(
  { session, version, partition, slices }: PartitionScan,
  source: PastSource,
  end: LogIndex,
): Promise<readonly KeyDifference[]> {
  const found = new Differences(partition);
  const early = new Differences(partition);
  let hasBegun = false;
  /** Index of the first row that is as its change made it. */
  let first = Number.POSITIVE_INFINITY;
  let after = await source.lowestCursor(partition);
  while (after < end && !found.isFull) {
    const read = await source.read(partition, after, Math.min(entriesMax, end - after));
    const last = read.at(-1);
    if (!last) break;
    const { rows: made, begins } = rowsOfPast(version, read);
    for (const [table, missing] of made) {
      for await (const rows of scanRows(session, table, partition, { after, to: last.index })) {
        for (const { row } of rows) {
          const key = keyOf(table.shape, row);
          const expected = missing.get(key);
          missing.delete(key);
          if (expected && rowText(expected) === rowText(row)) first = Math.min(first, indexOf(row));
          else if (begins.has(rowText(row))) hasBegun = true;
          else if (!expected) found.add(table, key, 'unexpected');
          else found.add(table, key, 'changed', differingColumns(table.shape, expected, row));
          if (slices.isOver) await slices.next();
        }
      }
      for (const [key, row] of missing) {
        (indexOf(row) < first ? early : found).add(table, key, 'missing');
      }
    }
    after = last.index;
  }
  return hasBegun ? found.all : [...early.all, ...found.all];
}

const indexOf = (row: Row): number => Number(row[0]);

interface PastRows {
  /** By key, per table. */
  readonly rows: ReadonlyMap<VersionedTable, Map<string, Row>>;
  /** Texts of rows that stand for the past of a record, if the tables began right then. */
  readonly begins: ReadonlySet<string>;
}

function rowsOfPast(version: ProjectionVersion, entries: readonly AppliedEntry[]): PastRows {
  const { handler } = version.definition;
  const rows = new Map(version.tables.map((table) => [table, new Map<string, Row>()]));
  const begins = new Set<string>();
  const sinkOf = (append: (shape: TableShape, row: Row) => void): RowSink => ({
    append,
    replace: () => {
      throw new TypeError(`rows of ${version.name} are only added`);
    },
  });
  const made = sinkOf((shape, row) =>
    rows.get(version.tableOf(shape))?.set(keyOf(shape, row), row),
  );
  const begun = sinkOf((_shape, row) => begins.add(rowText(row)));
  for (const entry of entries) {
    for (const change of [...entry.changes, ...entry.prolonged]) {
      if (!version.handles(change.type)) continue;
      handler.handle(createEvent(change, entry), made);
      if (change.after) handler.beginWith?.(change.after, begun);
    }
  }
  return { rows, begins };
}
