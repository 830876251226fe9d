/** How a column is stored, and what a cell of it looks like in memory. */
export type ColumnType =
  | 'text'
  | 'integer'
  | 'bigint'
  | 'number'
  | 'boolean'
  /** Cell: milliseconds since the epoch. Column: `timestamptz`. */
  | 'timestamp'
  /** Cell: canonical JSON text (see `canonicalJson`). Column: `jsonb`. */
  | 'json'
  /** Cell: canonical JSON text of an array of strings. Column: `text[]`. */
  | 'textArray'
  /** Cell: a whole number; its digits where it was added up. Column: `numeric`. */
  | 'sum';

/** One value of a row. Plain and monomorphic: rows are made and hashed by the hundred thousand. */
export type Cell = string | number | boolean | null;

/** Cells in the order of the shape's columns. Immutable, like the record they were made of. */
export type Row = readonly Cell[];

export interface Column {
  readonly name: string;
  readonly type: ColumnType;
  /** May be null. */
  readonly optional?: boolean;
  /** What it holds, as a comment in SQL. */
  readonly about?: string;
  /** The cell of what is older than the column; null where it is left out. */
  readonly missing?: string;
  /**
   * How its cells are made of `c`, the last change of a record before some time, in the columns of
   * `change`. Left out where it has the same name there.
   */
  readonly past?: string;
}

/**
 * One table of a projection, without its version: the rows of version 2 of `resource` are in
 * `resource_v2`, and the view `resource` shows the version in use. Every table also has a column
 * `partition`, which the writer fills: digests are kept per partition.
 */
export interface TableShape {
  readonly name: string;
  /** What a row is, as a comment in SQL. */
  readonly about: string;
  /** The key's columns come first, in the order of lists. */
  readonly columns: readonly Column[];
  readonly keyColumns: number;
  /** Columns that rows are searched by: each has an index. */
  readonly filters: readonly string[];
  /**
   * Columns that rows are searched by together, in this order. Where rows are only added, these are
   * all indexes but the key's, and each part may be an expression.
   */
  readonly indexes?: readonly (readonly string[])[];
  /**
   * `upsert`: the last write of a key wins. `append`: rows are only ever added, which `COPY` does
   * at a fraction of the cost; their columns are text, numbers or JSON (times: ms as `bigint`).
   * `sum`: rows of one key are added up, see `Sums`.
   */
  readonly writes: 'upsert' | 'append' | 'sum';
  /** Of the function that makes the rows, as its author counts: another one makes others. */
  readonly revision?: number;
  /** Where the view shows more than the table in use: its statement, and its own comments. */
  readonly view?: {
    select(table: string): string;
    readonly about: Readonly<Record<string, string>>;
  };
  /** Further views and functions upon the table in use; `schema` is where they are made. */
  readonly further?: (table: string, schema: string) => readonly string[];
  /**
   * The kind whose records these are: then there is a function for what the rows were at a time.
   * `join`: what they are made of where a record has several.
   */
  readonly recordsOf?: { readonly kind: string; readonly join?: string };
}

export const tableName = (shape: TableShape, version: number): string =>
  `${shape.name}_v${version}`;

/** The key's cells as one text, for maps and for messages. */
export function keyOf(shape: TableShape, row: Row): string {
  if (shape.keyColumns === 1) return String(row[0]);
  if (shape.keyColumns === 2) return `${row[0]}\u0000${row[1]}`;
  return row.slice(0, shape.keyColumns).join('\u0000');
}

/**
 * A row as one text: cells between tabs, as the text format of `COPY` has them. What is hashed, and
 * what appended rows are sent as. No two rows of one shape have the same text.
 */
export function rowText(row: Row): string {
  let text = cellText(row[0] ?? null);
  for (let at = 1; at < row.length; at += 1) text += `\t${cellText(row[at] ?? null)}`;
  return text;
}

function cellText(cell: Cell): string {
  if (cell === null) return '\\N';
  if (typeof cell !== 'string') return String(cell);
  return SPECIAL.test(cell)
    ? cell.replace(EVERY_SPECIAL, (found) => ESCAPED[found] ?? found)
    : cell;
}

/** Splits the result of `rowText` into its cells, each as a string or null. */
export function parseRowText(text: string): (string | null)[] {
  const unescape = (cell: string): string =>
    cell.replace(/\\./g, (found) => UNESCAPED[found] ?? found);
  return text.split('\t').map((cell) => (cell === '\\N' ? null : unescape(cell)));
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
