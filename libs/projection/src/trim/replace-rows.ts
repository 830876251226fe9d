import type { LogIndex, PartitionId } from '@metad/foundation';
import type { SqlSession } from '../postgres/sql-database.js';
import type { VersionedTable } from '../processor/projection-version.js';
import type { TimeSlicer } from '../processor/time-slicer.js';
import type { RowDigest } from '../table/row-digest.js';
import { copyRowsStatement, quoteIdentifier } from '../table/statements.js';
import type { RecordIdentity, StartRowLookup } from './base-rows.js';
import { canonicalRowText, rowTextSql } from '../table/row-text.js';

/**
 * Limit on the stored size of the JSON documents that one transaction reads. PostgreSQL stores
 * large documents compressed, so they take several times as much memory in the node.
 */
const storedBytesMax = 4 * 1024 * 1024;

export interface RowReplacement {
  readonly table: VersionedTable;
  readonly partition: PartitionId;
  readonly horizon: LogIndex;
  readonly startRow: StartRowLookup;
  /** Maximum number of rows that one transaction deletes. */
  readonly rowsMax: number;
  readonly slices: TimeSlicer;
  /**
   * The digest of the rows up to log index `knownThrough` and of the start rows written since. It is
   * updated together with the checkpoint's digest.
   */
  known: RowDigest;
  knownThrough: LogIndex;
}

interface ReplacedRows {
  /** Number of leading records of the request whose rows were replaced completely. */
  readonly records: number;
  readonly deleted: number;
}

interface SelectedRow {
  readonly text: string;
  /** The position of the row's record in the request, counted from 1. */
  readonly place: number;
  readonly address: string;
  /** The stored size of the JSON documents in this row and in all rows before it. */
  readonly bytes: number;
}

/**
 * Replaces the history rows that the given records have up to the horizon with their start rows.
 * The caller must hold the lock on the partition's checkpoint, and store the updated `digest` there.
 *
 * A record with more rows than `rowsMax` allows loses its oldest rows first, so its newest row up
 * to the horizon always shows its state there. A record without rows gets no start row, because it
 * may have been erased after the horizon.
 */
export async function replaceWithStartRows(
  session: SqlSession,
  replacement: RowReplacement,
  records: readonly RecordIdentity[],
  digest: RowDigest,
): Promise<ReplacedRows> {
  const { table, partition, rowsMax, slices, known, knownThrough } = replacement;
  const { shape, seed } = table;
  const selected = await selectRows(session, replacement, records, rowsMax + 1);
  // A row beyond the limits is not replaced. It only shows which record is incomplete.
  const isCut = selected.length > rowsMax || (selected.at(-1)?.bytes ?? 0) > storedBytesMax;
  const count = isCut ? selected.length - 1 : selected.length;
  const addresses: string[] = [];
  let lines = '';
  for (const [at, found] of selected.slice(0, count).entries()) {
    // COPY stores a JSON document unchanged, so parsing is needed only on PGlite, where documents
    // get a space after each colon.
    const row = found.text.includes('": ')
      ? canonicalRowText(shape.columns, found.text)
      : found.text;
    const isLast = selected[at + 1]?.place !== found.place;
    const record = records[found.place - 1] as RecordIdentity;
    const start = isLast ? replacement.startRow(record, row) : null;
    if (start === row) continue;
    addresses.push(found.address);
    digest.subtractText(seed, row);
    // A row begins with its log index.
    if (Number.parseInt(row, 10) <= knownThrough) known.subtractText(seed, row);
    if (start !== null) {
      digest.addText(seed, start);
      known.addText(seed, start);
      lines += `${start}\t${partition}\n`;
    }
    if (slices.isOver) await slices.next();
  }
  if (addresses.length > 0) {
    const text = `DELETE FROM ${quoteIdentifier(table.name)} WHERE ctid = ANY($1::tid[])`;
    const deleted = await session.run({ text, values: [addresses] });
    if (deleted.count !== addresses.length)
      throw new Error(`another session changed rows of ${table.name} while they were trimmed`);
  }
  if (lines !== '') await session.run(copyRowsStatement(table, lines));
  const unfinished = selected[count]?.place;
  const finished = unfinished === undefined ? records.length : unfinished - 1;
  return { records: finished, deleted: addresses.length };
}

/**
 * Selects the records' rows up to the horizon, by record and in log order. The result ends after
 * `limit` rows, or with the first row that exceeds `storedBytesMax`.
 */
async function selectRows(
  session: SqlSession,
  { table, partition, horizon }: RowReplacement,
  records: readonly RecordIdentity[],
  limit: number,
): Promise<readonly SelectedRow[]> {
  const { columns } = table.shape;
  const [index, step, kind, namespace, id] = columns.map(({ name }) => quoteIdentifier(name));
  const size = columns
    .filter(({ type }) => type === 'json')
    .reduce(
      (sum, { name }) => `${sum} + coalesce(pg_column_size(${quoteIdentifier(name)}), 0)`,
      '0',
    );
  const order = `ORDER BY "metad place", t.${index}, t.${step}`;
  // The comparison with `partition + 0` keeps the planner from choosing the primary key, which would
  // scan the partition once for every record.
  const candidates = `SELECT n.place AS "metad place", t.*
    FROM unnest($1::text[], $2::text[], $3::text[]) WITH ORDINALITY AS n(a, b, c, place)
    CROSS JOIN LATERAL (SELECT ctid AS "metad address", * FROM ${quoteIdentifier(table.name)}
      WHERE ${kind} = n.a AND ${namespace} = n.b AND ${id} = n.c
        AND ${index} <= $4 AND partition + 0 = $5
      ORDER BY ${index}, ${step} LIMIT ${limit}) t
    ${order} LIMIT ${limit}`;
  const { rows } = await session.run<SelectedRow>({
    text: `SELECT ${rowTextSql(columns)} AS text, "metad place"::integer AS place,
        "metad address"::text AS address, "metad bytes"::float8 AS bytes
      FROM (SELECT *, sum(${size}) OVER (${order} ROWS UNBOUNDED PRECEDING) AS "metad bytes"
        FROM (${candidates}) t) t
      WHERE "metad bytes" - (${size}) <= ${storedBytesMax}
      ORDER BY t."metad place", t.${index}, t.${step}`,
    values: [...[0, 1, 2].map((part) => records.map((record) => record[part])), horizon, partition],
  });
  return rows;
}
