import type { LogIndex, PartitionId } from '@metad/foundation';
import type { SqlDatabase, SqlSession } from '../postgres/sql-database.js';
import type { VersionedTable } from '../processor/projection-version.js';
import type { TimeSlicer } from '../processor/time-slicer.js';
import { RowDigest } from '../table/row-digest.js';
import { canonicalRowText, parseRowText, rowTextSql } from '../table/row-text.js';
import { quoteIdentifier } from '../table/statements.js';
import type { ColumnType, Row } from '../table/table-shape.js';
import type { RangeDigests } from './range-digests.js';

const FETCH_ROWS = 2_000;
/** Number of a table's pages that one COPY reads. */
const COPY_PAGES = 32;
/** The types whose values COPY returns from an append-only table as they were written. */
const COPIED_TYPES: ReadonlySet<ColumnType> = new Set(['text', 'integer', 'bigint', 'json']);
/** COPY escapes three characters that `encodeCopyRow` leaves as they are. */
const ALSO_ESCAPED: Readonly<Record<string, string>> = { '\\b': '\b', '\\f': '\f', '\\v': '\v' };

interface ScannedRow {
  readonly partition: PartitionId;
  /** The value of `rowTextSql`, or the row's line in COPY's text format. */
  readonly text: string;
}

/**
 * A range of log indexes, used to select rows of an append-only table, whose first column is the
 * log index.
 */
export interface LogSpan {
  readonly after: LogIndex;
  readonly to: LogIndex;
}

/**
 * Reads a projection table in chunks. In a REPEATABLE READ transaction, the rows are consistent with
 * the checkpoints read in that transaction. If `partition` is null, all partitions are read.
 */
export async function* scanTableRows(
  session: SqlSession,
  table: VersionedTable,
  partition: PartitionId | null,
  span?: LogSpan,
): AsyncIterable<readonly ScannedRow[]> {
  const columns = table.shape.columns;
  const [index] = columns.map(({ name }) => quoteIdentifier(name));
  const within = span ? `AND ${index} > ${span.after} AND ${index} <= ${span.to}` : '';
  const where = partition === null ? '' : `WHERE partition = ${Number(partition)} ${within}`;
  const cursor = quoteIdentifier(`scan ${table.name}`);
  await session.run({
    text: `DECLARE ${cursor} NO SCROLL CURSOR FOR
      SELECT ${rowTextSql(columns)} AS text, partition
      FROM ${quoteIdentifier(table.name)} ${where}`,
  });
  const fetch = () => session.run<ScannedRow>({ text: `FETCH ${FETCH_ROWS} FROM ${cursor}` });
  for (let next = fetch(); ;) {
    const { rows } = await next;
    if (rows.length === 0) break;
    // Fetch the next chunk of rows while the caller processes this one. If the fetch fails, the
    // next iteration throws the error.
    next = fetch();
    next.catch(() => undefined);
    yield rows;
  }
  await session.run({ text: `CLOSE ${cursor}` });
}

/**
 * Reads a partition's rows of an append-only table up to log index `to`, in key order and in
 * chunks. Unlike `scanTableRows` it holds no transaction open, so the caller can write between two
 * chunks. The table must not change meanwhile.
 */
export async function* readAppendedRows(
  database: SqlDatabase,
  { name, shape }: VersionedTable,
  partition: PartitionId,
  to: LogIndex,
): AsyncIterable<readonly Row[]> {
  const { columns, keyColumns } = shape;
  const key = columns.slice(0, keyColumns).map((column) => `t.${quoteIdentifier(column.name)}`);
  const afterKey = `AND (${key.join(', ')}) > (${key.map((_, at) => `$${at + 3}`).join(', ')})`;
  for (let last: Row | undefined; ;) {
    const found = await database.run<{ readonly text: string }>({
      text: `SELECT ${rowTextSql(columns)} AS text FROM ${quoteIdentifier(name)} t
        WHERE partition = $1 AND ${key[0]} <= $2 ${last ? afterKey : ''}
        ORDER BY ${key.join(', ')} LIMIT ${FETCH_ROWS}`,
      values: [partition, to, ...(last?.slice(0, keyColumns) ?? [])],
    });
    const rows = found.rows.map(({ text }) => parseRowText(columns, text));
    if (rows.length === 0) return;
    yield rows;
    last = rows.at(-1);
  }
}

/**
 * Reads an append-only table with COPY, which costs a third of a cursor's CPU time. Each row has the
 * text in which it was written and hashed. Returns null if the table must be read with a cursor.
 */
async function copyTableRows(
  session: SqlSession,
  { name, shape: { columns, writes } }: VersionedTable,
): Promise<AsyncIterable<readonly ScannedRow[]> | null> {
  const copyOut = session.copyOut?.bind(session);
  if (!copyOut || writes !== 'append' || !columns.every(({ type }) => COPIED_TYPES.has(type)))
    return null;
  const table = quoteIdentifier(name);
  // Before PostgreSQL 14, a condition on a range of pages reads the whole table.
  const { rows } = await session.run<{ readonly pages: number }>({
    text: `SELECT (pg_relation_size($1::regclass) / current_setting('block_size')::integer)::float8 AS pages
      WHERE current_setting('server_version_num')::integer >= 140000`,
    values: [table],
  });
  if (!rows[0]) return null;
  const { pages } = rows[0];
  const names = columns.map((column) => quoteIdentifier(column.name)).join(', ');
  const copy = (page: number): Promise<readonly string[]> =>
    copyOut(`COPY (SELECT partition, ${names} FROM ${table}
      WHERE ctid >= '(${page},0)' AND ctid < '(${page + COPY_PAGES},0)') TO STDOUT`);
  return (async function* () {
    for (let page = 0, next = copy(0); page === 0 || page < pages; page += COPY_PAGES) {
      const lines = await next;
      // PostgreSQL reads the next pages while the caller processes these.
      if (page + COPY_PAGES < pages) (next = copy(page + COPY_PAGES)).catch(() => undefined);
      yield lines.map(parseCopiedLine);
    }
  })();
}

function parseCopiedLine(line: string): ScannedRow {
  const text = line.slice(line.indexOf('\t') + 1);
  return {
    partition: Number.parseInt(line, 10) as PartitionId,
    text: /\\[bfv]/.test(text) ? text.replace(/\\./g, (one) => ALSO_ESCAPED[one] ?? one) : text,
  };
}

/**
 * Computes each partition's digest from the rows that are stored in the tables. Pass `ranges` only for
 * append-only tables.
 */
export async function digestStoredRows(
  session: SqlSession,
  tables: readonly VersionedTable[],
  slices: TimeSlicer,
  ranges?: RangeDigests,
): Promise<ReadonlyMap<PartitionId, RowDigest>> {
  const digests = new Map<PartitionId, RowDigest>();
  for (const table of tables) {
    const { columns, writes } = table.shape;
    const copied = await copyTableRows(session, table);
    for await (const rows of copied ?? scanTableRows(session, table, null)) {
      for (const { partition, text } of rows) {
        let digest = digests.get(partition);
        if (!digest) digests.set(partition, (digest = new RowDigest()));
        const range = ranges?.at(partition, Number.parseInt(text, 10));
        if (writes === 'sum') digest.include(table, parseRowText(columns, text));
        else digest.addText(table.seed, copied ? text : canonicalRowText(columns, text), range);
        if (slices.isOver) await slices.next();
      }
    }
  }
  return digests;
}
