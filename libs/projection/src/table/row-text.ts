/**
 * Reads stored rows in the text format of `encodeCopyRow`. Most readers need only the hash of a row,
 * and one string costs the node much less than a value for each column.
 */
import { canonicalJson, parseJson } from '@metad/foundation';
import { quoteIdentifier } from './statements.js';
import {
  encodeCopyRow,
  parseCopyCell,
  parseCopyRow,
  type Column,
  type ColumnType,
  type ColumnValue,
  type Row,
} from './table-shape.js';

/** The types whose values PostgreSQL and JavaScript always format alike. */
const VERBATIM_TYPES = new Set<ColumnType>(['text', 'integer', 'bigint', 'boolean', 'sum']);

/** Returns the SQL expression for a row's text. Pass its values to `canonicalRowText` or `parseRowText`. */
export const rowTextSql = (columns: readonly Column[]): string =>
  String.raw`array_to_string(ARRAY[${columns.map(cellTextSql).join(', ')}], E'\t', E'\\N')`;

function cellTextSql(column: Column): string {
  const name = quoteIdentifier(column.name);
  switch (column.type) {
    case 'timestamp':
      return `round(extract(epoch FROM ${name}) * 1000)::text`;
    case 'textArray':
      return escapedSql(`to_json(${name})::text`);
    case 'text':
    case 'json':
      return escapedSql(`${name}::text`);
    case 'integer':
    case 'bigint':
    case 'number':
    case 'boolean':
    case 'sum':
      return `${name}::text`;
  }
}

const escapedSql = (text: string): string =>
  ['\\\\', '\\n', '\\r', '\\t'].reduce(
    (sql, escape) => `replace(${sql}, E'${escape}', E'${escape.replaceAll('\\', '\\\\')}')`,
    text,
  );

/** Converts the text of a stored row to the text that was hashed when the row was written. */
export function canonicalRowText(columns: readonly Column[], text: string): string {
  let converted = '';
  let convertedEnd = 0;
  let start = 0;
  for (const column of columns) {
    let end = text.indexOf('\t', start);
    if (end < 0) end = text.length;
    if (!VERBATIM_TYPES.has(column.type)) {
      const stored = text.slice(start, end);
      const canonical = encodeCopyRow([parseCell(column, parseCopyCell(stored))]);
      if (canonical !== stored) {
        converted += text.slice(convertedEnd, start) + canonical;
        convertedEnd = end;
      }
    }
    start = end + 1;
  }
  return converted + text.slice(convertedEnd);
}

/** Converts a row's text back to the values that the projection wrote. */
export function parseRowText(columns: readonly Column[], text: string): Row {
  const cells = parseCopyRow(text);
  return columns.map((column, at) => parseCell(column, cells[at] ?? null));
}

function parseCell({ type }: Column, text: string | null): ColumnValue {
  if (text === null) return null;
  switch (type) {
    case 'integer':
    case 'bigint':
    case 'number':
    case 'timestamp':
      return Number(text);
    case 'boolean':
      return text === 'true';
    case 'json':
    case 'textArray':
      return canonicalJson(parseJson(text));
    case 'text':
    case 'sum':
      return text;
  }
}
