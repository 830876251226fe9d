import type { LogIndex, PartitionId } from '@metad/foundation';
import type { SqlSession } from '../postgres/sql-database.js';
import type { VersionedTable } from '../processor/projection-version.js';
import type { TimeSlicer } from '../processor/time-slicer.js';
import { cellOf } from '../rebuild/row-scan.js';
import type { RowDigest } from '../table/row-digest.js';
import { copyRowsStatement, quoteIdentifier, selectColumnValueSql } from '../table/statements.js';
import { encodeCopyRow, type Column, type ColumnValue, type Row } from '../table/table-shape.js';
import type { RecordIdentity, StartRowLookup } from './base-rows.js';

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

type SelectedRow = Readonly<Record<string, unknown>> & {
  readonly 'metad place': number;
  readonly 'metad address': string;
  /** The stored size of the JSON documents in this row and in all rows before it. */
  readonly 'metad bytes': number;
};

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
  const isCut =
    selected.length > rowsMax || (selected.at(-1)?.['metad bytes'] ?? 0) > storedBytesMax;
  const count = isCut ? selected.length - 1 : selected.length;
  const addresses: string[] = [];
  let lines = '';
  for (const [at, found] of selected.slice(0, count).entries()) {
    const row: Row = shape.columns.map((column) => storedCell(column, found[column.name]));
    const isLast = selected[at + 1]?.['metad place'] !== found['metad place'];
    const start = isLast ? replacement.startRow(row) : null;
    if (start?.every((cell, column) => cell === row[column]) === true) continue;
    addresses.push(found['metad address']);
    digest.subtract(seed, row);
    if (Number(row[0]) <= knownThrough) known.subtract(seed, row);
    if (start) {
      const text = encodeCopyRow(start);
      digest.addText(seed, text);
      known.addText(seed, text);
      lines += `${text}\t${partition}\n`;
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
  const unfinished = selected[count]?.['metad place'];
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
    text: `SELECT ${columns.map(selectColumnValueSql).join(', ')},
        "metad place"::integer, "metad address"::text, "metad bytes"::float8
      FROM (SELECT *, sum(${size}) OVER (${order} ROWS UNBOUNDED PRECEDING) AS "metad bytes"
        FROM (${candidates}) t) t
      WHERE "metad bytes" - (${size}) <= ${storedBytesMax}
      ORDER BY t."metad place", t.${index}, t.${step}`,
    values: [...[0, 1, 2].map((part) => records.map((record) => record[part])), horizon, partition],
  });
  return rows;
}

/**
 * Converts a stored value to the value that the projection wrote. COPY stores a JSON document
 * unchanged, so parsing is needed only on PGlite, where documents get a space after each colon.
 */
const storedCell = (column: Column, found: unknown): ColumnValue =>
  column.type === 'json' && typeof found === 'string' && !found.includes('": ')
    ? found
    : cellOf(column, found);
