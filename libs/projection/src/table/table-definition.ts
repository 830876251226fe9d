import type { TableColumnOptions, TableIndexOptions, TableOptions } from 'typeorm';
import { quoteIdentifier } from './statements.js';
import {
  tableName,
  type Column,
  type ColumnType,
  type ProjectionTableDefinition,
} from './table-shape.js';

/** The PostgreSQL type in which each column type is stored. */
const SQL_TYPE = {
  text: 'text',
  integer: 'integer',
  bigint: 'bigint',
  number: 'double precision',
  boolean: 'boolean',
  timestamp: 'timestamptz',
  json: 'jsonb',
  textArray: 'text',
  // Totals are stored with 38 digits, which is too many for any realistic number of records to
  // overflow.
  sum: 'numeric',
} as const satisfies Readonly<Record<ColumnType, string>>;

export const sqlTypeOf = ({ type }: Column): string =>
  type === 'textArray' ? 'text[]' : SQL_TYPE[type];

/** The column that names a row's partition. Digests and checkpoints are kept per partition. */
export const PARTITION_COLUMN: Column = {
  name: 'partition',
  type: 'integer',
  about: 'Partition whose log the row comes from',
};

/**
 * Leaves free space in pages, so that updates of unindexed columns touch no index (HOT updates).
 */
const FILL_FACTOR = 80;

export const primaryKeyName = (table: string): string => `PK_${table}`;

interface TableStatements {
  /** The statements that must run before the table is written. */
  readonly table: readonly string[];
  /**
   * The statements for the indexes that only queries need, by the quoted name of the index. An
   * append-only table has none, because erasures search the history while it is being rebuilt.
   */
  readonly deferredIndexes: ReadonlyMap<string, string>;
}

/**
 * Returns the statements that create one version of a table, with its indexes and comments. TypeORM
 * generates them without a connection, and the caller runs them in its transaction.
 */
export async function createTableStatements(
  shape: ProjectionTableDefinition,
  version: number,
): Promise<TableStatements> {
  const { DataSource, Table } = await import('typeorm');
  const name = tableName(shape, version);
  const runner = new DataSource({ type: 'postgres' }).createQueryRunner();
  runner.enableSqlMemory();
  const isAppended = shape.writes === 'append';
  await runner.createTable(
    new Table((isAppended ? appendTableOptions : upsertTableOptions)(shape, name)),
  );
  const statements = runner.getMemorySql().upQueries.map(({ query }) => query);
  if (isAppended) {
    const indexes = (shape.indexes ?? []).map(
      (parts) => `CREATE INDEX ON ${quoteIdentifier(name)} (${parts.join(', ')})`,
    );
    return { table: [...statements, ...indexes], deferredIndexes: new Map() };
  }
  const table: string[] = [];
  const deferredIndexes = new Map<string, string>();
  for (const text of [...statements, ...labelPairIndexStatements(shape, name)]) {
    const index = /^CREATE INDEX (".+?") ON /.exec(text)?.[1];
    if (index === undefined) table.push(text);
    else deferredIndexes.set(index, text);
  }
  table.push(`ALTER TABLE ${quoteIdentifier(name)} SET (fillfactor = ${FILL_FACTOR})`);
  return { table, deferredIndexes };
}

interface RequiredIndex {
  readonly isUnique: boolean;
  readonly method: string;
  /** Column names or, for an append-only table, SQL text. */
  readonly parts: readonly string[];
  /** True if the index omits the rows in which its first column is null. */
  readonly isPartial: boolean;
}

/**
 * Returns a table's primary key and indexes. The indexes of label pairs are left out, because tables
 * that an earlier release built lack them and work without them.
 */
export function requiredIndexesOf(shape: ProjectionTableDefinition): readonly RequiredIndex[] {
  const isAppended = shape.writes === 'append';
  const options = (isAppended ? appendTableOptions : upsertTableOptions)(shape, shape.name);
  const key = (options.columns ?? []).filter((one) => one.isPrimary).map(({ name }) => name);
  const indexes: readonly TableIndexOptions[] = isAppended
    ? (shape.indexes ?? []).map((parts) => ({ columnNames: [...parts] }))
    : (options.indices ?? []);
  return [{ columnNames: key, isUnique: true }, ...indexes].map((index: TableIndexOptions) => ({
    isUnique: index.isUnique === true,
    method: index.type ?? 'btree',
    parts: index.columnNames,
    isPartial: index.where !== undefined,
  }));
}

/** The operator class of the GIN index that holds each label's name and value as one entry. */
const LABEL_PAIR_OPERATOR_CLASS = 'jsonb_path_ops';

/**
 * Returns the statements that create a second GIN index on each indexed column of labels. The
 * default GIN index holds names and values separately, so a search for `app=web` also fetches the
 * rows that have `web` under another name. Rows without labels are left out of the second index.
 */
function labelPairIndexStatements(shape: ProjectionTableDefinition, table: string): string[] {
  return shape.columns
    .filter(
      ({ name, type, missing }) =>
        type === 'json' && missing === '{}' && shape.filters.includes(name),
    )
    .map(({ name }) => quoteIdentifier(name))
    .map(
      (column, at) =>
        `CREATE INDEX ${quoteIdentifier(`IDX_${table}_P${at + 1}`)} ON ${quoteIdentifier(table)}
        USING gin (${column} ${LABEL_PAIR_OPERATOR_CLASS}) WHERE ${column} <> '{}'`,
    );
}

/**
 * Defines a table whose rows are upserted. Text compares by bytes (`COLLATE "C"`), so that paging
 * does not depend on the locale. The primary key has the order of list results, and every B-tree
 * index ends with it, so that pages are read without sorting.
 */
function upsertTableOptions(shape: ProjectionTableDefinition, name: string): TableOptions {
  const key = shape.columns.slice(0, shape.keyColumns).map((column) => column.name);
  const indexOf = (column: Column): TableIndexOptions => {
    // An SP-GiST index stores a string in pieces, so the string may have any length.
    if (column.isLong === true) return { columnNames: [column.name], type: 'spgist' };
    if (column.type === 'json' || column.type === 'textArray') {
      return { columnNames: [column.name], type: 'gin' };
    }
    return {
      columnNames: [column.name, ...key.filter((other) => other !== column.name)],
      // Use a partial index for an optional column, so that null values take no space.
      ...(column.optional === true && { where: `${quoteIdentifier(column.name)} IS NOT NULL` }),
    };
  };
  const long = shape.columns.filter(({ isLong }) => isLong === true).map(({ name }) => name);
  // A column with long strings is taken out of multi-column indexes and gets an index of its own.
  const indexes = shape.indexes ?? [];
  const alone = [...shape.filters, ...indexes.flat().filter((name) => long.includes(name))];
  const declared = [
    ...shape.columns
      .filter(({ name, type }) => alone.includes(name) && (type === 'text' || !long.includes(name)))
      .map(indexOf),
    ...indexes
      .map((names) => names.filter((name) => !long.includes(name)))
      .filter((names) => names.length > 0)
      .map((names) => ({ columnNames: [...new Set([...names, ...key])] })),
  ];
  const distinct = new Map(declared.map((index) => [JSON.stringify(index), index]));
  // Name the indexes explicitly, because TypeORM gives the same name to indexes that differ only in
  // the order of their columns. No view can have one of these names, which contain capitals.
  return {
    name,
    comment: shape.about,
    columns: [...shape.columns, PARTITION_COLUMN].map((column) => ({
      ...columnOptions(column),
      primaryKeyConstraintName: primaryKeyName(name),
      isPrimary:
        key.includes(column.name) || (column === PARTITION_COLUMN && shape.writes === 'sum'),
    })),
    indices: [...distinct.values()].map((index, at) => ({
      ...index,
      name: `IDX_${name}_${at + 1}`,
    })),
  };
}

/**
 * Defines an append-only table. Rows arrive in log order, so the primary key starts with the log
 * position. JSON documents are never searched, so they are stored as `json` rather than `jsonb`.
 */
function appendTableOptions(shape: ProjectionTableDefinition, name: string): TableOptions {
  const key = shape.columns.slice(0, shape.keyColumns);
  return {
    name,
    comment: shape.about,
    columns: [PARTITION_COLUMN, ...shape.columns].map((column) => ({
      ...columnOptions(column),
      ...(column.type === 'json' && { type: 'json' }),
      isPrimary: column === PARTITION_COLUMN || key.includes(column),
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
