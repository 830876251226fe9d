// Compares the live tables with newly built ones, and applies the differences as `REFRESH MATERIALIZED
// VIEW CONCURRENTLY` does. Rows are compared by their binary images, which works for types without an
// equality operator, and distinguishes 1.0 from 1.00. Each schema has its own enum types, so enums are
// compared and copied through text.

import type { EntityManager } from 'typeorm';
import { parseJson } from '@metad/foundation';
import { hasRows, quoteName, quoteNames, quoteText, withAllRows } from './sql.js';
import { createMissing, findExisting } from './table-creation.js';
import type { ColumnDefinition, TableDefinition } from './table-definition.js';
import type { TableSet } from './table-set.js';

const reportedRowsMax = 10;
const reportedColumnsMax = 20;
const reportedKeyLengthMax = 200;

/** A row in which a live table differs from the built one. */
export interface RowDifference {
  table: string;
  /** By column name. Values other than `smallint`, `integer` and `boolean` are text, cut if long. */
  key: Record<string, unknown>;
  /** `missing` means that the live table lacks the row, and `extra` that only the live table has it. */
  type: 'missing' | 'extra' | 'changed';
  /** The first columns in which a changed row differs. */
  columns: readonly string[];
}

export interface TableDifferences {
  differingRows: number;
  /** At most 10, in the order of the tables' names and of their keys. */
  firstDifferences: readonly RowDifference[];
}

/** Replacing a row would fail, or would change the rows that reference it. */
export class OutsideForeignKeyError extends Error {
  override readonly name = 'OutsideForeignKeyError';
}

interface Comparison {
  readonly live: TableDefinition;
  readonly built: TableDefinition;
  /** True if the live table is missing or has no rows. */
  readonly isEmpty: boolean;
  /** False if the live table has lost its primary key, and may have several rows with one key. */
  readonly hasKey: boolean;
}

/** A missing live table counts as lacking all its rows. */
export function compareTables(
  manager: EntityManager,
  live: TableSet,
  built: TableSet,
): Promise<TableDifferences> {
  return withAllRows(manager, async () =>
    compareEach(manager, live, built, await findExisting(manager, live), false),
  );
}

/** Makes the live rows equal to the built ones, and creates what is missing. Readers do not wait. */
export function applyDifferences(
  manager: EntityManager,
  live: TableSet,
  built: TableSet,
): Promise<TableDifferences> {
  return withAllRows(manager, () =>
    createMissing(manager, live, async (existing) => {
      await rejectForeignKeys(manager, live);
      return compareEach(manager, live, built, existing, true);
    }),
  );
}

async function rejectForeignKeys(manager: EntityManager, live: TableSet): Promise<void> {
  const paths = live.definitions.map(({ path }) => path);
  if (paths.length === 0) return;
  // The lock keeps others from adding a foreign key after the check.
  await manager.query(`LOCK TABLE ${paths.join(', ')} IN ROW EXCLUSIVE MODE`);
  const [found] = await manager.query<{ name: string; owner: string; target: string }[]>(
    `SELECT conname::text AS name, conrelid::regclass::text AS owner, confrelid::regclass::text AS target
     FROM pg_constraint WHERE contype = 'f' AND confrelid = ANY ($1::text[]::regclass[])
     ORDER BY 1, 2 LIMIT 1`,
    [paths],
  );
  if (found !== undefined)
    throw new OutsideForeignKeyError(
      `the foreign key ${quoteName(found.name)} of ${found.owner} references ${found.target}, whose rows a rebuild deletes and inserts; drop the constraint`,
    );
}

async function compareEach(
  manager: EntityManager,
  liveTables: TableSet,
  builtTables: TableSet,
  existing: ReadonlySet<string>,
  applies: boolean,
): Promise<TableDifferences> {
  let differingRows = 0;
  const firstDifferences: RowDifference[] = [];
  for (const live of liveTables.definitions) {
    const built = builtTables.definitions.find(({ name }) => name === live.name);
    if (built === undefined) throw new Error(`the built tables must include ${live.name}`);
    const isEmpty = !existing.has(live.name) || !(await hasRows(manager, live.path));
    const comparison = { live, built, isEmpty, hasKey: existing.has(live.primaryKey.name) };
    const steps = [findDifferences(comparison), ...(applies ? replaceRows(comparison) : [])];
    const rows = await manager.query<{ total: string; difference: string }[]>(
      `WITH ${steps.join(', ')} ${report(comparison)}`,
    );
    // Readers of a new table would otherwise have no statistics until autovacuum comes by.
    if (applies && isEmpty && rows.length > 0) await manager.query(`ANALYZE ${live.path}`);
    differingRows += Number(rows[0]?.total ?? 0);
    firstDifferences.push(...rows.map(({ difference }) => parseDifference(live, difference)));
  }
  return { differingRows, firstDifferences: firstDifferences.slice(0, reportedRowsMax) };
}

/** The value of a column of the live row `l` or the built row `b`, in a type that both share. */
const valueOf = (row: 'l' | 'b', { name, enumType }: ColumnDefinition): string =>
  `${row}.${quoteName(name)}${enumType === null ? '' : '::text'}`;

function differs(columns: readonly ColumnDefinition[]): string {
  const record = (row: 'l' | 'b'): string =>
    `ROW(${columns.map((column) => valueOf(row, column)).join(', ')})`;
  return `record_image_ne(${record('l')}, ${record('b')})`;
}

/** Defines `differing`, which has the addresses of both rows, and their key as `k0`, `k1` and so on. */
function findDifferences({ live, built, isEmpty, hasKey }: Comparison): string {
  const { keyColumns } = live;
  const head = `differing (live, built, ${keyColumns.map((_, index) => `k${index}`).join(', ')}) AS`;
  if (isEmpty) {
    const keys = keyColumns.map((column) => valueOf('b', column));
    return `${head} NOT MATERIALIZED (SELECT NULL::tid, b.ctid, ${keys.join(', ')} FROM ${built.path} b)`;
  }
  const keys = keyColumns.map((key) => `coalesce(${valueOf('l', key)}, ${valueOf('b', key)})`);
  const matches = keyColumns.map((key) => `${valueOf('l', key)} = ${valueOf('b', key)}`);
  // Of several rows with one key, all but the first are extra.
  const numbered = `(SELECT ctid, *, row_number() OVER (PARTITION BY ${quoteNames(live.primaryKey.columns)}) AS metad_copy FROM ${live.path})`;
  if (!hasKey) matches.push('l.metad_copy = 1');
  return `${head} MATERIALIZED (
    SELECT l.ctid, b.ctid, ${keys.join(', ')}
    FROM ${hasKey ? live.path : numbered} l FULL JOIN ${built.path} b ON ${matches.join(' AND ')}
    WHERE l.ctid IS NULL OR b.ctid IS NULL OR ${differs(live.columns)})`;
}

function replaceRows({ live, built, isEmpty }: Comparison): string[] {
  const columns = live.columns.filter(({ generatedSql }) => generatedSql === null);
  const values = columns.map(
    (column) => `${valueOf('b', column)}${column.enumType === null ? '' : `::${column.type}`}`,
  );
  const insert = `INSERT INTO ${live.path} (${quoteNames(columns.map(({ name }) => name))})
    SELECT ${values.join(', ')} FROM ${built.path} b`;
  if (isEmpty) return [`inserted AS (${insert})`];
  // Counting the deleted rows makes the deletion end first, so that no unique value exists twice.
  return [
    `deleted AS (DELETE FROM ${live.path} l USING differing d WHERE l.ctid = d.live RETURNING 1)`,
    `inserted AS (${insert} JOIN differing d ON b.ctid = d.built WHERE (SELECT count(*) FROM deleted) >= 0)`,
  ];
}

/** All parts of a statement share one snapshot, so this sees the live rows before their deletion. */
function report({ live, built, isEmpty }: Comparison): string {
  const order = live.keyColumns.map((_, index) => `d.k${index}`).join(', ');
  const keys = live.keyColumns.map(({ baseType, metadata }, index) =>
    ['smallint', 'integer', 'boolean'].includes(baseType) && !metadata.isArray
      ? `d.k${index}`
      : `left(d.k${index}::text, ${reportedKeyLengthMax})`,
  );
  const names = live.columns.map(
    (column) => `CASE WHEN ${differs([column])} THEN ${quoteText(column.name)} END`,
  );
  const columns = isEmpty
    ? 'NULL'
    : `(SELECT array_remove(ARRAY[${names.join(', ')}], NULL) FROM ${live.path} l, ${built.path} b
        WHERE l.ctid = d.live AND b.ctid = d.built)`;
  const type = `CASE WHEN d.live IS NULL THEN 'missing' WHEN d.built IS NULL THEN 'extra' ELSE 'changed' END`;
  return `SELECT (SELECT count(*) FROM differing)::text AS total,
      json_build_array(${type}, ${columns}, ${keys.join(', ')})::text AS difference
    FROM (SELECT * FROM differing d ORDER BY ${order} LIMIT ${reportedRowsMax}) d ORDER BY ${order}`;
}

function parseDifference(table: TableDefinition, json: string): RowDifference {
  const [type, columns, ...values] = parseJson(json) as [
    RowDifference['type'],
    string[] | null,
    ...unknown[],
  ];
  return {
    table: table.name,
    key: Object.fromEntries(table.keyColumns.map(({ name }, index) => [name, values[index]])),
    type,
    columns: columns?.slice(0, reportedColumnsMax) ?? [],
  };
}
