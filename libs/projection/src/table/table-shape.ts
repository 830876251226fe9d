/**
 * The type of a projection column. It determines both the SQL type and the JavaScript
 * representation of the column's values.
 */
export type ColumnType =
  | 'text'
  | 'integer'
  | 'bigint'
  | 'number'
  | 'boolean'
  /** A time: milliseconds since the epoch in memory, `timestamptz` in SQL. */
  | 'timestamp'
  /** A JSON document: canonical JSON text (see `canonicalJson`) in memory, `jsonb` in SQL. */
  | 'json'
  /** An array of strings: canonical JSON text in memory, `text[]` in SQL. */
  | 'textArray'
  /**
   * An integer column of an aggregate table, stored as `numeric`. In memory, one record's value is
   * a number and a total is a string of digits.
   */
  | 'sum';

/**
 * One column value of a row. Only primitives are allowed, because rows are built and hashed in
 * large numbers.
 */
export type ColumnValue = string | number | boolean | null;

/** The column values of one row, in the order of the table's columns. A row is never modified. */
export type Row = readonly ColumnValue[];

export interface Column {
  readonly name: string;
  readonly type: ColumnType;
  /** True if the column may be null. */
  readonly optional?: boolean;
  /**
   * True if the column belongs to a declaration that has not taken effect. The table has the column,
   * but the view does not gain it yet. Changing this flag does not cause a rebuild.
   */
  readonly isPending?: boolean;
  /** A description of the column, stored as its SQL comment. */
  readonly about?: string;
  /** The column's value for records that predate the column. Defaults to null. */
  readonly missing?: string | number | boolean;
  /**
   * True if the column's strings may be too long for an entry of a B-tree or GIN index. Such a
   * `text` column gets an SP-GiST index, which serves equality and ranges but not sorting. Such an
   * array gets no index.
   */
  readonly isLong?: boolean;
  /**
   * An SQL expression that computes this column from another column of the table. The view uses
   * the expression until a rebuild has added this column to the table.
   */
  readonly derivedFrom?: { readonly column: string; readonly sql: string };
  /**
   * The SQL expression for this column's value in point-in-time queries, which use the table's
   * `_as_of` function. In the expression, `c` is the record's latest row in the `change` view at
   * the requested time. Omit this field if the `change` view has a column with the same name.
   */
  readonly past?: string;
  /**
   * Returns an SQL condition on the JSON document `record`, or null if none is needed. `past` is
   * evaluated only where the condition holds; elsewhere the column is null. Changing the condition
   * does not cause a rebuild.
   */
  readonly pastCondition?: (record: string) => string | null;
  /** Returns an expression that takes the place of `past`. Changing it does not cause a rebuild. */
  readonly pastOverride?: () => string;
}

/** A view that the `further` statements of a table create. */
export interface FurtherView {
  readonly name: string;
  select(table: string): string;
  /** The signature of the function that returns the view's rows. `functions` must create it. */
  readonly function?: string;
}

/** Views with further columns, which replace a table's released views; see `wide-views.ts`. */
export interface WideViews {
  /** The properties of the table that change. Every view keeps its columns, in their order. */
  readonly replaces: Pick<ProjectionTableDefinition, 'view' | 'further' | 'furtherViews'>;
  /** A column that only the wide views have. */
  readonly column: string;
  /** Returns true if the narrow views would show an appended row wrongly. */
  isNeededFor(row: Row): boolean;
  /** Tells an operator what to do if the node's role may not replace the views. */
  readonly privilegeHint: string;
}

/**
 * Declares a projection's table independently of its version. Version 2 of `resource` is stored in
 * `resource_v2`, and the view `resource` shows the live version. The writer adds a `partition`
 * column to every table, because digests are kept per partition.
 */
export interface ProjectionTableDefinition {
  readonly name: string;
  /** A description of the table's rows, stored as its SQL comment. */
  readonly about: string;
  /** The table's columns. The key columns come first, in the order by which lists are sorted. */
  readonly columns: readonly Column[];
  readonly keyColumns: number;
  /** The columns that queries can filter by. Each one gets an index. */
  readonly filters: readonly string[];
  /**
   * The table's multi-column indexes. For an append-only table, an index may also contain SQL
   * expressions, and no other indexes are created apart from the primary key.
   */
  readonly indexes?: readonly (readonly string[])[];
  /**
   * How rows are written.
   * - `upsert`: the last write to a key wins.
   * - `append`: rows are only added, using the much cheaper `COPY`. Columns must be text, numbers
   *   or JSON; store times as milliseconds in a `bigint`.
   * - `sum`: rows with the same key are added up; see `RowSumAccumulator`.
   */
  readonly writes: 'upsert' | 'append' | 'sum';
  /**
   * True if the view keeps removed columns as null even if nothing depends on it. Dropping a view
   * fails the concurrent calls of its `_as_of` function. Changing this flag does not cause a rebuild.
   */
  readonly keepsRemovedColumns?: boolean;
  /** The revision of the function that produces the rows. Changing it causes a rebuild. */
  readonly revision?: number;
  /**
   * Overrides the SELECT and the column comments of the table's SQL view. Use it if the view must
   * show more than the table's own columns.
   */
  readonly view?: {
    select(table: string): string;
    readonly about: Readonly<Record<string, string>>;
  };
  /** Returns statements that create further views and functions over the live table in `schema`. */
  readonly further?: (table: string, schema: string) => readonly string[];
  /** Describes the views of `further`, so that they are verified and repaired. Causes no rebuild. */
  readonly furtherViews?: readonly FurtherView[];
  /** Only for an append-only table. Causes no rebuild. */
  readonly wideViews?: WideViews;
  /**
   * Returns statements that replace functions after `further` has run. Unlike `further`, these
   * statements can change without a rebuild, because they also run whenever the table is opened.
   */
  readonly functions?: (schema: string) => readonly string[];
  /**
   * Enables point-in-time queries: if set, the table gets an SQL function `<table>_as_of` that
   * returns its rows as of a past time. `kind` is the record kind that the table holds. If one
   * record has several rows, `join` is the SQL join that produces them. `hasNoHistory` is set if
   * the kind has `history: false`, and makes the function raise an error.
   */
  readonly recordsOf?: {
    readonly kind: string;
    readonly join?: string;
    readonly hasNoHistory?: true;
  };
}

/** Returns true if `held` has a column with the name and the type of `column`. */
export const hasColumn = (
  held: readonly Column[],
  { name, type }: Pick<Column, 'name' | 'type'>,
): boolean => held.some((column) => column.name === name && column.type === type);

/** Returns the SQL expression that computes a column from the columns `held`, or null if none does. */
export const derivedColumnSql = (held: readonly Column[], { derivedFrom }: Column): string | null =>
  derivedFrom && hasColumn(held, { name: derivedFrom.column, type: 'json' })
    ? derivedFrom.sql
    : null;

export const tableName = (shape: ProjectionTableDefinition, version: number): string =>
  `${shape.name}_v${version}`;

/** Returns a row's key as one string, for use in maps and messages. */
export function rowKeyOf(shape: ProjectionTableDefinition, row: Row): string {
  let key = `${row[0]}`;
  for (let at = 1; at < shape.keyColumns; at += 1) key += `\u0000${row[at]}`;
  return key;
}

/**
 * Encodes a row in the tab-separated text format of `COPY`. The text is used for hashing and for
 * appending rows. Different rows of one table never have the same text.
 */
export function encodeCopyRow(row: Row): string {
  let text = cellText(row[0] ?? null);
  for (let at = 1; at < row.length; at += 1) text += '\t' + cellText(row[at] ?? null);
  return text;
}

function cellText(cell: ColumnValue): string {
  if (cell === null) return '\\N';
  if (typeof cell !== 'string') return `${cell}`;
  return SPECIAL.test(cell)
    ? cell.replace(EVERY_SPECIAL, (found) => ESCAPED[found] ?? found)
    : cell;
}

/** Splits a line in COPY's text format into its column values, each a string or null. */
export const parseCopyRow = (text: string): (string | null)[] =>
  text.split('\t').map(parseCopyCell);

export function parseCopyCell(cell: string): string | null {
  if (cell === '\\N') return null;
  return cell.includes('\\') ? cell.replace(/\\./g, (found) => UNESCAPED[found] ?? found) : cell;
}

const SPECIAL = /[\\\n\r\t]/;
const EVERY_SPECIAL = /[\\\n\r\t]/g;
const ESCAPED: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
};
const UNESCAPED = Object.fromEntries(
  Object.entries(ESCAPED).map(([plain, escaped]) => [escaped, plain]),
);
