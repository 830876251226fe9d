import type { PartitionId } from '@metad/foundation';
import type { ProjectionCursor } from '../checkpoint/checkpoint.js';
import { readTableHorizon } from '../checkpoint/history-horizon.js';
import type { ProjectionVersion, VersionedTable } from '../processor/projection-version.js';
import { RowDigest } from '../table/row-digest.js';
import { quoteIdentifier } from '../table/statements.js';
import type { IndexSpan, RangeChecksums } from './range-checksums.js';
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

/**
 * Counts the rows that were changed, missing or unexpected in the tables that a rebuild replaced.
 * Nothing writes to those tables after the switch, so the count blocks no writer. Every stored row
 * is hashed, because a change made with SQL leaves the digest in the checkpoint as it was.
 */
export function countDifferingRows(
  ports: VerificationDependencies,
  tables: TableSwitch,
  horizonOf: (partition: PartitionId) => number,
  checksums: RangeChecksums,
): Promise<number> {
  const slices = new ThrottledTimeSlicer(ports);
  const { replaced } = tables;
  return queueTableScan(ports.database, () =>
    ports.database.transaction(
      async (session) => {
        const scan = { session, slices, cursors: await frozenCursors(session, replaced) };
        return replaced.definition.handler.rowsOf
          ? countRecordRows(scan, tables, ports.source)
          : countHistoryRows(scan, tables, horizonOf, checksums);
      },
      { frozen: true },
    ),
  );
}

interface ReplacedTablesScan extends Pick<PartitionRowScanParams, 'session' | 'slices'> {
  /** The checkpoints of the replaced tables. */
  readonly cursors: readonly ProjectionCursor[];
}

async function countRecordRows(
  { session, slices, cursors }: ReplacedTablesScan,
  { replaced, digests }: TableSwitch,
  source: VerificationDependencies['source'],
): Promise<number> {
  const stored = new Map(await digestStoredRows(session, replaced.tables, slices));
  let count = 0;
  for (const cursor of cursors) {
    const { partition, index } = cursor;
    const found = stored.get(partition) ?? new RowDigest();
    stored.delete(partition);
    const wanted = digests.get(partition);
    if (wanted?.index === index && wanted.digest.equals(found)) continue;
    // The rebuilt tables have been updated since the switch, so their rows at log index `index` are
    // recomputed from the records.
    const expected = createExpectedRowIterator(replaced, cursor, source, slices);
    const scan = { session, version: replaced, partition, slices };
    count += (await findRowDifferences(scan, expected)).count;
  }
  // The remaining rows name a partition that does not exist.
  for (const { rows } of stored.values()) count += rows;
  return count;
}

/** The history up to the horizon is compared only if both tables are trimmed alike. */
async function countHistoryRows(
  { session, slices, cursors }: ReplacedTablesScan,
  { replaced, rebuilt }: TableSwitch,
  horizonOf: (partition: PartitionId) => number,
  checksums: RangeChecksums,
): Promise<number> {
  const [table, ...others] = replaced.tables;
  if (table?.shape.writes !== 'append' || others.length > 0)
    throw new TypeError(`the rows of projection ${replaced.name} cannot be compared`);
  const names = table.shape.columns.map(({ name }) => quoteIdentifier(name));
  // The first column of an append-only table is the log index.
  const [logIndex] = names;
  const key = names.slice(0, table.shape.keyColumns).join(', ');
  const select = ({ name }: VersionedTable, { partition, after, to }: IndexSpan): string =>
    `SELECT ${key}, ROW(${names.join(', ')})::text AS "metad row" FROM ${quoteIdentifier(name)}
      WHERE partition = ${partition} AND ${logIndex} > ${after} AND ${logIndex} <= ${to}`;
  const countRows = async (from: string): Promise<number> => {
    const text = `SELECT count(*)::integer AS count FROM ${from}`;
    return (await session.run<{ readonly count: number }>({ text })).rows[0]?.count ?? 0;
  };
  const countUnexpected = (where: string): Promise<number> =>
    countRows(`${quoteIdentifier(table.name)} WHERE ${where}`);

  let count = 0;
  for (const { partition, index } of cursors) {
    const one = await readTableHorizon(session, replaced, partition);
    const other = await readTableHorizon(session, rebuilt, partition);
    const later = Math.max(one?.index ?? 0, other?.index ?? 0);
    const isAlike = (one?.trimmed ?? 0) === later && (other?.trimmed ?? 0) === later;
    const after = isAlike ? 0 : Math.min(later, horizonOf(partition));
    const all = { partition, after, to: index };
    for await (const span of checksums.findUnequal(session, table.name, all, () => slices.next())) {
      count += await countRows(`(${select(table, span)}) a
        FULL JOIN (${select(rebuilt.tableOf(table.shape), span)}) b USING (${key})
        WHERE a."metad row" IS DISTINCT FROM b."metad row"`);
    }
    count += await countUnexpected(
      `partition = ${partition} AND (${logIndex} <= 0 OR ${logIndex} > ${index})`,
    );
  }
  // The gaps between the partitions are written as ranges, which the primary key can find.
  const known = cursors.map(({ partition }) => partition).sort((a, b) => a - b);
  const gaps = known.flatMap((partition, at) => {
    const next = known[at + 1];
    if (next === partition + 1) return [];
    return [`partition > ${partition}${next === undefined ? '' : ` AND partition < ${next}`}`];
  });
  const below = known[0] === undefined ? 'true' : `partition < ${known[0]}`;
  return count + (await countUnexpected([below, ...gaps].join(' OR ')));
}
