import { CommittedEvent, type AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import { readTableHorizon } from '../checkpoint/history-horizon.js';
import { findErasedRows } from '../erasure/erased-rows.js';
import type { RowSink } from '../handler/projection-handler.js';
import type { VersionedTable } from '../processor/projection-version.js';
import { RowDigest } from '../table/row-digest.js';
import { canonicalRowText, parseRowText } from '../table/row-text.js';
import { rowKeyOf, encodeCopyRow, parseCopyRow, type Row } from '../table/table-shape.js';
import { identityKey, identityOfRow, startRowOf } from '../trim/base-rows.js';
import { endOfRange, type RangeDigests } from './range-digests.js';
import { recordPages } from './record-pages.js';
import {
  differingColumns,
  RowDifferenceCollector,
  type RecordSource,
  type RowDifference,
  type PartitionRowScanParams,
} from './row-differences.js';
import { scanTableRows, type LogSpan } from './row-scan.js';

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

/** The log, for a comparison with tables that another node may have written beyond this node's head. */
export interface ComparedLog extends RetainedLogEntryReader, RecordSource {
  /** Resolves when the entries up to `index` can be read. Rejects if the log will not reach it. */
  reach?(partition: PartitionId, index: LogIndex): Promise<void>;
  /** Returns true if a read failed because the log entries have been compacted. */
  isCompacted?(error: unknown): boolean;
}

const END_OF_TABLE = asLogIndex(Number.MAX_SAFE_INTEGER);

type TableRows = readonly (readonly [VersionedTable, Row])[];

/**
 * Finds the rows of a history table that differ from the log. `end` is the table's checkpoint. The
 * comparison begins at the table's horizon or at the oldest available entry, whichever is later. A
 * row that a later entry erases is not reported as missing. `stored` must come from the same
 * database snapshot.
 */
export async function compareHistoryTableWithLog(
  scan: PartitionRowScanParams,
  stored: RangeDigests,
  log: ComparedLog,
  end: LogIndex,
): Promise<readonly RowDifference[]> {
  const { session, version, partition } = scan;
  const found = new RowDifferenceCollector(partition);
  await log.reach?.(partition, end);
  const horizon = await readTableHorizon(session, version, partition);
  let after = asLogIndex(Math.max(horizon?.index ?? 0, await log.lowestCursor(partition)));
  let isErased: ((row: Row) => boolean) | undefined;
  const addUnlessErased = async (missing: TableRows): Promise<void> => {
    for (const [table, row] of missing) {
      isErased ??= await findErasures(scan, log, after, end);
      if (!isErased(row)) found.add(table, rowKeyOf(table.shape, row), 'missing');
    }
  };
  const compareNextEntries = async (): Promise<void> => {
    const to = asLogIndex(Math.min(endOfRange(after + 1), end));
    const expected = await regenerateRows(scan, log, { after, to });
    if (!expected.digest.equals(stored.at(partition, to)))
      await addUnlessErased(await compareRange(scan, found, expected.rows, { after, to }));
    after = to;
  };
  // If retention overtakes the comparison, a new attempt would only be overtaken again.
  const skipCompactedEntries = async (error: unknown): Promise<void> => {
    const lowest = log.isCompacted?.(error) === true ? await log.lowestCursor(partition) : after;
    if (lowest <= after) throw error;
    after = lowest;
  };
  if (after > 0 && horizon?.trimmed === after) {
    await findMissingStartRows(scan, log, after)
      .then(addUnlessErased)
      .catch((error: unknown) => {
        // A node may have trimmed the table although it has no base.
        if (log.isCompacted?.(error) !== true) throw error;
      });
  }
  while (after < end && !found.isFull) await compareNextEntries().catch(skipCompactedEntries);
  // No row may lie beyond the checkpoint.
  await compareRange(scan, found, [], { after: end, to: END_OF_TABLE });
  return found.all;
}

/**
 * Compares the stored rows in a range of log indexes with `expectedRows`. Adds the changed and
 * unexpected rows to `found`, and returns the missing ones.
 */
async function compareRange(
  scan: PartitionRowScanParams,
  found: RowDifferenceCollector,
  expectedRows: TableRows,
  span: LogSpan,
): Promise<TableRows> {
  const { session, version, partition, slices } = scan;
  const missing: (readonly [VersionedTable, Row])[] = [];
  for (const table of version.tables) {
    const { shape } = table;
    const expected = new Map<string, { readonly row: Row; readonly text: string }>();
    for (const [, row] of expectedRows.filter(([of]) => of === table)) {
      if (slices.isOver) await slices.next();
      const text = encodeCopyRow(row);
      expected.set(keyTextOf(text, shape.keyColumns), { row, text });
    }
    for await (const rows of scanTableRows(session, table, partition, span)) {
      for (const { text } of rows) {
        if (slices.isOver) await slices.next();
        const stored = canonicalRowText(shape.columns, text);
        const keyText = keyTextOf(stored, shape.keyColumns);
        const wanted = expected.get(keyText);
        expected.delete(keyText);
        if (wanted?.text === stored) continue;
        const row = parseRowText(shape.columns, text);
        const key = rowKeyOf(shape, row);
        if (wanted) found.add(table, key, 'changed', differingColumns(shape, wanted.row, row));
        else found.add(table, key, 'unexpected');
      }
    }
    for (const { row } of expected.values()) missing.push([table, row]);
  }
  return missing;
}

/**
 * Returns the start rows of those records at the horizon that have no row up to it. A trim corrects
 * the other start rows, but gives none to a record whose changes the table never received.
 */
async function findMissingStartRows(
  { session, version, partition, slices }: PartitionRowScanParams,
  log: ComparedLog,
  horizon: LogIndex,
): Promise<TableRows> {
  const [table] = version.tables;
  if (!table) return [];
  const started = new Set<string>();
  const span = { after: asLogIndex(0), to: horizon };
  for await (const rows of scanTableRows(session, table, partition, span)) {
    for (const { text } of rows)
      started.add(
        identityKey(identityOfRow(parseCopyRow(keyTextOf(text, table.shape.keyColumns)))),
      );
    if (slices.isOver) await slices.next();
  }
  const missing: (readonly [VersionedTable, Row])[] = [];
  for await (const page of recordPages((await log.recordsAt(partition, horizon)).records)) {
    for (const record of page) {
      const isStarted = started.has(identityKey([record.kind, record.namespace, record.key]));
      const row = isStarted ? null : startRowOf(version, record);
      // Only the key is kept, because all records of a partition may be missing.
      if (row) missing.push([table, row.slice(0, table.shape.keyColumns)]);
      if (slices.isOver) await slices.next();
    }
  }
  return missing;
}

const keyTextOf = (rowText: string, keyColumns: number): string =>
  rowText.split('\t', keyColumns).join('\t');

/** Returns the rows that the entries in a range of log indexes produce, and their digest. */
async function regenerateRows(
  { version, partition, slices }: PartitionRowScanParams,
  log: ComparedLog,
  { after, to }: LogSpan,
): Promise<{ rows: TableRows; digest: RowDigest }> {
  const rows: (readonly [VersionedTable, Row])[] = [];
  const digest = new RowDigest();
  const sink: RowSink = {
    append: (shape, row) => {
      const table = version.tableOf(shape);
      rows.push([table, row]);
      digest.add(table.seed, row);
    },
    replace: () => {
      throw new TypeError(`projection ${version.name} is append-only and cannot replace rows`);
    },
  };
  for (let index = after; index < to;) {
    const entries = await log.read(partition, index, to - index);
    if (entries.length === 0)
      throw new Error(`the log of partition ${partition} has no entry after index ${index}`);
    for (const entry of entries) {
      for (const change of [...entry.changes, ...entry.prolonged]) {
        if (version.handles(change.type))
          version.definition.handler.handle(new CommittedEvent(change, entry), sink);
      }
      ({ index } = entry);
      if (slices.isOver) await slices.next();
    }
  }
  return { rows, digest };
}

/**
 * Returns a function that tells whether an `erase` entry after index `after` covers a row. The entry
 * can lie beyond the checkpoint `end`, because a table loses the rows before it passes the entry, also
 * while it is stopped. `erasure__log` lists such an entry before the first row is deleted.
 */
async function findErasures(
  { session, version, partition }: PartitionRowScanParams,
  log: ComparedLog,
  after: LogIndex,
  end: LogIndex,
): Promise<(row: Row) => boolean> {
  const { rows } = await session.run<{ readonly index: number | null }>({
    text: `SELECT max(e.index)::float8 AS index
      FROM erasure__log e JOIN projection_checkpoint c USING (incarnation, partition)
      WHERE c.projection = $1 AND c.version = $2 AND partition = $3`,
    values: [version.name, version.version, partition],
  });
  const last = asLogIndex(Math.max(end, rows[0]?.index ?? 0));
  await log.reach?.(partition, last);
  return findErasedRows(log, partition, { after, end: last });
}
