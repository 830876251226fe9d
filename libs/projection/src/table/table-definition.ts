import type { TableColumnOptions, TableIndexOptions, TableOptions } from 'typeorm';
import { quoted } from './statements.js';
import { tableName, type Column, type ColumnType, type TableShape } from './table-shape.js';

/** How PostgreSQL keeps each type. */
const SQL_TYPE = {
  text: 'text',
  integer: 'integer',
  bigint: 'bigint',
  number: 'double precision',
  boolean: 'boolean',
  timestamp: 'timestamptz',
  json: 'jsonb',
  textArray: 'text',
  // Of 38 digits: no number of records fills it.
  sum: 'numeric',
} as const satisfies Readonly<Record<ColumnType, string>>;

export const sqlTypeOf = ({ type }: Column): string =>
  type === 'textArray' ? 'text[]' : SQL_TYPE[type];

/** Which partition's log a row comes from: digests and checkpoints are kept per partition. */
export const PARTITION: Column = {
  name: 'partition',
  type: 'integer',
  about: 'Partition whose log the row comes from',
};

/** Pages keep room, so that a change of what no index holds touches no index (HOT). */
const FILL_FACTOR = 80;

/**
 * The statements that make one version of a table, with indexes and comments. TypeORM writes them
 * without a connection; they run in the caller's transaction.
 */
export async function createTableStatements(
  shape: TableShape,
  version: number,
): Promise<readonly string[]> {
  const { DataSource, Table } = await import('typeorm');
  const name = tableName(shape, version);
  const runner = new DataSource({ type: 'postgres' }).createQueryRunner();
  runner.enableSqlMemory();
  const isAppended = shape.writes === 'append';
  await runner.createTable(new Table((isAppended ? appended : upserted)(shape, name)));
  const statements = runner.getMemorySql().upQueries.map(({ query }) => query);
  if (!isAppended) {
    return [...statements, `ALTER TABLE ${quoted(name)} SET (fillfactor = ${FILL_FACTOR})`];
  }
  const indexes = shape.indexes ?? [];
  return [
    ...statements,
    ...indexes.map((parts) => `CREATE INDEX ON ${quoted(name)} (${parts.join(', ')})`),
  ];
}

/**
 * Names compare by bytes (`COLLATE "C"`), so that paging does not depend on a locale. The primary
 * key is in the order of lists, and every index ends in it, so that pages are read without sorting.
 */
function upserted(shape: TableShape, name: string): TableOptions {
  const key = shape.columns.slice(0, shape.keyColumns).map((column) => column.name);
  const indexOf = (column: Column): TableIndexOptions => {
    if (column.type === 'json' || column.type === 'textArray') {
      return { columnNames: [column.name], type: 'gin' };
    }
    return {
      columnNames: [column.name, ...key.filter((other) => other !== column.name)],
      // What is mostly absent costs nothing where it is.
      ...(column.optional === true && { where: `${quoted(column.name)} IS NOT NULL` }),
    };
  };
  return {
    name,
    comment: shape.about,
    columns: [...shape.columns, PARTITION].map((column) => ({
      ...columnOptions(column),
      isPrimary: key.includes(column.name) || (column === PARTITION && shape.writes === 'sum'),
    })),
    indices: [
      ...shape.columns.filter((column) => shape.filters.includes(column.name)).map(indexOf),
      ...(shape.indexes ?? []).map((names) => ({ columnNames: [...new Set([...names, ...key])] })),
    ],
  };
}

/**
 * Rows come in the order of the log, so that its place leads the key. Documents are read, not
 * searched: `json` is kept as it came.
 */
function appended(shape: TableShape, name: string): TableOptions {
  const key = shape.columns.slice(0, shape.keyColumns);
  return {
    name,
    comment: shape.about,
    columns: [PARTITION, ...shape.columns].map((column) => ({
      ...columnOptions(column),
      ...(column.type === 'json' && { type: 'json' }),
      isPrimary: column === PARTITION || key.includes(column),
    })),
  };
}

const columnOptions = ({ name, type, optional, about }: Column): TableColumnOptions => ({
  name,
  type: SQL_TYPE[type],
  isArray: type === 'textArray',
  isNullable: optional === true,
  ...(type === 'text' && { collation: 'C' }),
  ...(type === 'sum' && { precision: 38, scale: 0 }),
  ...(about !== undefined && { comment: about }),
});
