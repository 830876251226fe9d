import { encodeBinaryArray, type PgArrayElementType } from '../postgres/binary-array.js';
import type { VersionedTable } from '../processor/projection-version.js';
import type { PartitionedRow } from './row-buffer.js';
import type { SqlStatement } from '../postgres/sql-database.js';
import { parseCopyRow, type ColumnValue, type Column, type ColumnType } from './table-shape.js';

/**
 * Builds the bulk write statements. Append-only tables use `COPY`; other tables get one array per
 * column, which the server unnests into rows. Table and column names come from table shapes, never
 * from request input.
 */

/**
 * For each column type, the PostgreSQL element type of the array parameter in which the column's
 * values are sent.
 */
const ELEMENT: Readonly<Record<ColumnType, PgArrayElementType>> = {
  text: 'text',
  integer: 'integer',
  bigint: 'bigint',
  number: 'double precision',
  boolean: 'boolean',
  timestamp: 'bigint',
  json: 'text',
  textArray: 'text',
  sum: 'text',
};

function stored(column: Column): string {
  const cell = `n.${quoteIdentifier(column.name)}`;
  switch (column.type) {
    case 'timestamp':
      // Convert whole seconds and milliseconds separately. `to_timestamp` takes a double, which is
      // not precise to the millisecond for dates far from 1970.
      return `to_timestamp(${cell} / 1000) + ${cell} % 1000 * interval '1 ms'`;
    case 'json':
      return `${cell}::jsonb`;
    case 'textArray': {
      // The ARRAY constructor would turn null into an empty array.
      const array = `ARRAY(SELECT jsonb_array_elements_text(${cell}::jsonb))`;
      return column.optional === true ? `CASE WHEN ${cell} IS NOT NULL THEN ${array} END` : array;
    }
    case 'sum':
      return `${cell}::numeric`;
    case 'text':
    case 'integer':
    case 'bigint':
    case 'number':
    case 'boolean':
      return cell;
  }
}

export const quoteIdentifier = (name: string): string => `"${name.replaceAll('"', '""')}"`;

const listed = (columns: readonly Column[]): string =>
  columns.map((c) => quoteIdentifier(c.name)).join(', ');

const unnested = (columns: readonly Column[]): string => {
  const arrays = columns.map((column, at) => `$${at + 1}::${ELEMENT[column.type]}[]`);
  return `unnest(${arrays.join(', ')}, $${columns.length + 1}::integer[])
    AS n(${listed(columns)}, partition)`;
};

function insertText({ name, shape: { columns } }: VersionedTable): string {
  return `INSERT INTO ${quoteIdentifier(name)} AS t (${listed(columns)}, partition)
    SELECT ${columns.map(stored).join(', ')}, n.partition FROM ${unnested(columns)}`;
}

function upsertText(table: VersionedTable): string {
  const { columns, keyColumns, writes } = table.shape;
  const rest = columns.slice(keyColumns).map((c) => quoteIdentifier(c.name));
  const isAdded = writes === 'sum';
  const sets = isAdded
    ? rest.map((name) => `${name} = t.${name} + EXCLUDED.${name}`)
    : [...rest, 'partition'].map((name) => `${name} = EXCLUDED.${name}`);
  const key = `${listed(columns.slice(0, keyColumns))}${isAdded ? ', partition' : ''}`;
  return `${insertText(table)}
    ON CONFLICT (${key}) DO UPDATE SET ${sets.join(', ')}`;
}

/**
 * Builds the COPY statement for an append-only table. Throws TypeError for timestamp and text array
 * columns, because COPY cannot parse their in-memory form.
 */
function copyText({ name, shape: { columns } }: VersionedTable): string {
  const strange = columns.find(({ type }) => type === 'timestamp' || type === 'textArray');
  if (strange)
    throw new TypeError(
      `column ${strange.name} has type ${strange.type}, which an append-only table does not support`,
    );
  return `COPY ${quoteIdentifier(name)} (${listed(columns)}, partition) FROM STDIN`;
}

function deleteText(table: VersionedTable): string {
  const { columns, keyColumns, writes } = table.shape;
  const keys = columns.slice(0, keyColumns);
  const equal = keys.map((c) => `t.${quoteIdentifier(c.name)} = n.${quoteIdentifier(c.name)}`);
  const records = columns[keyColumns];
  if (writes === 'sum' && records) equal.push(`t.${quoteIdentifier(records.name)} = 0`);
  // Match on the partition as well as the key. If another partition has since written a row with
  // the same key, that row must not be deleted.
  return `DELETE FROM ${quoteIdentifier(table.name)} t USING ${unnested(keys)}
    WHERE ${equal.join(' AND ')} AND t.partition = n.partition`;
}

function columnArrays(columns: readonly Column[], rows: readonly PartitionedRow[]): Buffer[] {
  const cells = new Array<ColumnValue>(rows.length);
  const arrays = columns.map(({ type }, column) => {
    for (let at = 0; at < rows.length; at += 1) cells[at] = rows[at]?.row[column] ?? null;
    return encodeBinaryArray(ELEMENT[type], cells);
  });
  for (let at = 0; at < rows.length; at += 1) cells[at] = rows[at]?.partition ?? null;
  return [...arrays, encodeBinaryArray('integer', cells)];
}

interface Texts {
  readonly upsert: string;
  readonly delete: string;
}

/** Caches the SQL text of each table's statements. */
const texts = new WeakMap<VersionedTable, Texts>();

function textsOf(table: VersionedTable): Texts {
  let made = texts.get(table);
  if (!made) {
    const isAppended = table.shape.writes === 'append';
    made = { upsert: isAppended ? copyText(table) : upsertText(table), delete: deleteText(table) };
    texts.set(table, made);
  }
  return made;
}

export function upsertStatement(
  table: VersionedTable,
  rows: readonly PartitionedRow[],
): SqlStatement {
  const values = columnArrays(table.shape.columns, rows);
  return { name: `upsert ${table.name}`, text: textsOf(table).upsert, values };
}

export function deleteStatement(
  table: VersionedTable,
  rows: readonly PartitionedRow[],
): SqlStatement {
  const keys = table.shape.columns.slice(0, table.shape.keyColumns);
  const values = columnArrays(keys, rows);
  return { name: `delete ${table.name}`, text: textsOf(table).delete, values };
}

/**
 * Returns the COPY statement that appends rows to a table. In `lines`, each line holds one row in
 * COPY's text format, followed by the row's partition number.
 */
export function copyRowsStatement(table: VersionedTable, lines: string): SqlStatement {
  return {
    text: textsOf(table).upsert,
    rows: encodeUtf8(lines),
    asInsert: () => insertStatement(table, lines),
  };
}

/** The size of the longest character in UTF-8. */
const characterBytesMax = 4;

/**
 * Returns the bytes of `Buffer.from(text)`, which spends most of its time on measuring the text.
 * Rows are usually ASCII, so that size is tried first. Any other text also fills some spare bytes.
 */
function encodeUtf8(text: string): Buffer {
  const bytes = Buffer.allocUnsafe(text.length + characterBytesMax);
  return bytes.write(text) === text.length ? bytes.subarray(0, text.length) : Buffer.from(text);
}

/**
 * Builds an INSERT of the rows in `lines`, for databases that lack COPY. Column values are sent as
 * strings, so that the server parses them as it would for COPY.
 */
function insertStatement(table: VersionedTable, lines: string): SqlStatement {
  const { columns } = table.shape;
  const rows = lines.split('\n').slice(0, -1).map(parseCopyRow);
  const values = Array.from({ length: columns.length + 1 }, (_, at) => rows.map((row) => row[at]));
  return { text: insertText(table), values };
}
