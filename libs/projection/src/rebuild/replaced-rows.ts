import type { LogIndex, PartitionId } from '@metad/foundation';
import { readTableHorizon } from '../checkpoint/history-horizon.js';
import type { ProjectionVersion, VersionedTable } from '../processor/projection-version.js';
import { RowDigest } from '../table/row-digest.js';
import { quoteIdentifier } from '../table/statements.js';
import {
  createExpectedRowIterator,
  findRowDifferences,
  type PartitionRowScanParams,
} from './row-differences.js';
import { digestStoredRows } from './row-scan.js';
import {
  frozenCursors,
  queueTableScan,
  ThrottledTimeSlicer,
  type ExpectedDigestsByPartition,
  type VerificationDependencies,
} from './verification.js';

/** The tables before and after a switch. */
export interface TableSwitch {
  readonly replaced: ProjectionVersion;
  readonly rebuilt: ProjectionVersion;
  /** The digests of the rebuilt tables at the moment of the switch. */
  readonly digests: ExpectedDigestsByPartition;
}

/** Number of log indexes that one statement compares, so that it ends within its timeout. */
const indexesPerStatement = 20_000;

/**
 * Counts the rows that were changed, missing or unexpected in the tables that a rebuild replaced.
 * Nothing writes to those tables after the switch, so the count blocks no writer. Every stored row
 * is read, because a change made with SQL leaves the digest in the checkpoint as it was.
 * History up to the horizon is compared only if both tables are trimmed alike.
 */
export function countDifferingRows(
  ports: VerificationDependencies,
  { replaced, rebuilt, digests }: TableSwitch,
  horizonOf: (partition: PartitionId) => number,
): Promise<number> {
  const { database, source } = ports;
  const slices = new ThrottledTimeSlicer(ports);
  return queueTableScan(database, () =>
    database.transaction(
      async (session) => {
        const cursors = await frozenCursors(session, replaced);
        const stored = new Map(await digestStoredRows(session, replaced.tables, slices));
        let count = 0;
        for (const cursor of cursors) {
          const { partition, index } = cursor;
          const found = stored.get(partition) ?? new RowDigest();
          stored.delete(partition);
          const wanted = digests.get(partition);
          if (wanted?.index === index && wanted.digest.equals(found)) continue;
          const scan = { session, version: replaced, partition, slices };
          if (replaced.definition.handler.rowsOf) {
            // The rebuilt tables have been updated since the switch, so their rows at log index
            // `index` are recomputed from the records.
            const expected = createExpectedRowIterator(replaced, cursor, source, slices);
            count += (await findRowDifferences(scan, expected)).count;
            continue;
          }
          const one = await readTableHorizon(session, replaced, partition);
          const other = await readTableHorizon(session, rebuilt, partition);
          const later = Math.max(one?.index ?? 0, other?.index ?? 0);
          const isAlike = (one?.trimmed ?? 0) === later && (other?.trimmed ?? 0) === later;
          const start = isAlike ? 0 : Math.min(later, horizonOf(partition));
          for (const table of replaced.tables) {
            const twin = rebuilt.tableOf(table.shape);
            count += await countAppendedRows(scan, table, twin, start, index);
          }
        }
        // The remaining rows name a partition that does not exist.
        for (const { rows } of stored.values()) count += rows;
        return count;
      },
      { frozen: true },
    ),
  );
}

/**
 * Counts the rows in which an append-only table differs from the rows of its rebuilt version, after
 * log index `start` and up to `end`. The first column of such a table is the log index.
 */
async function countAppendedRows(
  { session, partition, slices }: PartitionRowScanParams,
  replaced: VersionedTable,
  rebuilt: VersionedTable,
  start: number,
  end: LogIndex,
): Promise<number> {
  const { columns, keyColumns, writes } = replaced.shape;
  if (writes !== 'append') throw new TypeError(`the rows of ${replaced.name} cannot be compared`);
  const names = columns.map(({ name }) => quoteIdentifier(name));
  const key = names.slice(0, keyColumns).join(', ');
  const select = (table: VersionedTable, from: number | null, to: number | null): string =>
    `SELECT ${key}, ROW(${names.join(', ')})::text AS "metad row" FROM ${quoteIdentifier(table.name)}
      WHERE partition = ${partition}
      ${from === null ? '' : `AND ${names[0]} > ${from}`}
      ${to === null ? '' : `AND ${names[0]} <= ${to}`}`;
  let count = 0;
  for (let after = start; after === start || after < end; after += indexesPerStatement) {
    // The first and last ranges are open, to include rows with an index that the log does not have.
    const from = after === 0 ? null : after;
    const to = Math.min(after + indexesPerStatement, end);
    const { rows } = await session.run<{ readonly count: number }>({
      text: `SELECT count(*)::integer AS count
        FROM (${select(replaced, from, to === end ? null : to)}) a
        FULL JOIN (${select(rebuilt, from, to)}) b USING (${key})
        WHERE a."metad row" IS DISTINCT FROM b."metad row"`,
    });
    count += rows[0]?.count ?? 0;
    await slices.next();
  }
  return count;
}
