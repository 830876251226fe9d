import { escapeControlCharacters, memoizeFactory } from '@metad/foundation';
import { formatSealedText, isSealedText } from '@metad/kinds';
import stringWidth from 'string-width';

export type OutputTableRow = Readonly<Record<string, unknown>>;

/**
 * A table column: its heading and the function that extracts its value from a row. Numbers are
 * right-aligned.
 */
export interface OutputTableColumn {
  readonly title: string;
  readonly of: (row: OutputTableRow) => unknown;
  /** True if this column is truncated first when the terminal is narrow. */
  readonly yields?: true;
  /** True if this column is never truncated, because a partial id or timestamp is useless. */
  readonly isWhole?: true;
}

/**
 * Marks a column to be truncated first. Use it for long values, which `--output json` shows in
 * full.
 */
export const markColumnToTruncateFirst = (column: OutputTableColumn): OutputTableColumn => ({
  ...column,
  yields: true,
});

/** True for id fields, which are never truncated so that users can copy them into commands. */
const isId = (name: string): boolean => /^id$|Id$/.test(name);

/** A column that shows a field of the row. */
export const fieldColumn = (title: string, name = title): OutputTableColumn => ({
  title,
  of: (row) => row[name],
  ...(isId(name) && { isWhole: true }),
});

export const fieldColumns = (...names: string[]): OutputTableColumn[] =>
  names.map((name) => fieldColumn(name));

/** Defines a column that shows a timestamp without fractional seconds. */
export const timeColumn = (title: string, name = title): OutputTableColumn => ({
  title,
  isWhole: true,
  of: ({ [name]: at }) => (typeof at === 'string' ? at.replace(/\.\d+Z$/, 'Z') : at),
});

/** Returns default columns: one for each field that occurs in the rows. */
export const inferColumns = (rows: readonly OutputTableRow[]): OutputTableColumn[] =>
  fieldColumns(...new Set(rows.flatMap((row) => Object.keys(row))));

const gap = 2;
const columnCharsMin = 6;

/** A column with the text of its heading and cells. */
interface FormattedColumn {
  readonly column: OutputTableColumn;
  /** The heading, followed by one cell for each row. */
  readonly cells: readonly string[];
  /** Width of the widest cell. */
  readonly width: number;
  readonly isNumeric: boolean;
  readonly isEmpty: boolean;
}

/**
 * Renders a table at most `width` characters wide. To fit, it first drops empty columns, then
 * truncates the columns marked with `markColumnToTruncateFirst`, and finally truncates the widest
 * columns.
 */
export function renderTable(
  rows: readonly OutputTableRow[],
  columns: readonly OutputTableColumn[],
  width: number,
): string {
  const all = columns.map((column) => formatColumn(rows, column));
  const fits = totalOf(all.map((column) => column.width)) <= width;
  const shown = fits ? all : all.filter(({ isEmpty }) => !isEmpty);
  const widths = shown.map((column) => column.width);
  shrink(widths, width, (at) => shown[at]?.column.yields === true);
  shrink(widths, width, (at) => shown[at]?.column.isWhole !== true);
  const formatLine = (line: number): string =>
    shown
      .map(({ cells, isNumeric }, at) => fitCell(cells[line] ?? '', widths[at] ?? 0, isNumeric))
      .join(' '.repeat(gap))
      .trimEnd();
  return Array.from({ length: rows.length + 1 }, (_, line) => formatLine(line)).join('\n');
}

function formatColumn(rows: readonly OutputTableRow[], column: OutputTableColumn): FormattedColumn {
  const values = rows.map((row) => column.of(row));
  const cells = [column.title.toUpperCase(), ...values].map(formatTableCell);
  return {
    column,
    cells,
    width: cells.reduce((widest, cell) => Math.max(widest, displayWidth(cell)), 0),
    isNumeric: values.every((value) => typeof (value ?? 0) === 'number'),
    isEmpty: cells.every((cell, line) => line === 0 || cell === '-'),
  };
}

const isAscii = (text: string): boolean => !/[^ -~]/.test(text);

/** Returns the number of terminal columns that a string occupies. */
const displayWidth = (text: string): number => (isAscii(text) ? text.length : stringWidth(text));

/** Truncates or pads a cell to `width` terminal columns. */
function fitCell(cell: string, width: number, isRightAligned: boolean): string {
  const text = displayWidth(cell) <= width ? cell : `${prefixWithin(cell, width - 1)}…`;
  const padding = ' '.repeat(Math.max(0, width - displayWidth(text)));
  return isRightAligned ? padding + text : text + padding;
}

/** Returns the longest prefix of whole characters that occupies at most `width` columns. */
function prefixWithin(text: string, width: number): string {
  if (isAscii(text)) return text.slice(0, width);
  let used = 0;
  for (const { segment, index } of graphemeSegmenter().segment(text)) {
    used += displayWidth(segment);
    if (used > width) return text.slice(0, index);
  }
  return text;
}

const graphemeSegmenter = memoizeFactory(() => new Intl.Segmenter());

const totalOf = (widths: readonly number[]): number =>
  widths.reduce((sum, each) => sum + each + gap, -gap);

/**
 * Narrows the table's widest column, one character at a time, until the table fits `width`. Only
 * the columns that `gives` selects are narrowed, and never below the minimum width.
 */
function shrink(widths: number[], width: number, gives: (at: number) => boolean): void {
  const open = widths.map((_, at) => at).filter(gives);
  for (let over = totalOf(widths) - width; over > 0; over -= 1) {
    const [widest = -1] = open.sort((a, b) => (widths[b] ?? 0) - (widths[a] ?? 0));
    const now = widths[widest] ?? 0;
    if (now <= columnCharsMin) return;
    widths[widest] = now - 1;
  }
}

/** Formats any value as one line of text, with control characters escaped. */
export const formatTableCell = (value: unknown): string => escapeControlCharacters(textOf(value));

function textOf(value: unknown): string {
  if (value === undefined || value === null) return '-';
  if (isSealedText(value)) return formatSealedText(value);
  if (typeof value === 'string') return value;
  if (Array.isArray(value) && value.every((each) => typeof each !== 'object')) {
    return value.length === 0 ? '-' : value.join(',');
  }
  if (typeof value === 'object') {
    const entries = Object.entries(value);
    if (entries.every(([, each]) => typeof each !== 'object' || each === null)) {
      return entries.map(([key, each]) => `${key}=${String(each ?? '-')}`).join(',') || '-';
    }
    return JSON.stringify(value);
  }
  return typeof value === 'number' || typeof value === 'boolean' ? String(value) : '-';
}
