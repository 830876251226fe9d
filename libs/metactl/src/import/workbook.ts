/** Reads a worksheet of an `.xlsx` file as rows of strings, as if it had been saved as CSV. */
import { unzipSync, zipSync } from 'fflate';
import readXlsxFile from 'read-excel-file/node';
import { UsageError } from '@metad/terminal/errors.js';
import {
  chooseHeader,
  headerRowsMax,
  isBlank,
  type ColumnMatcher,
  type Table,
  type TableRow,
} from './column-matcher.js';

/** Maximum size of a workbook, both as a file and unpacked. A workbook is read into memory. */
const workbookBytesMax = 32 * 1024 * 1024;
/** Maximum number of cells in the rectangles that enclose the data of all worksheets. */
const workbookCellsMax = 4_000_000;

/** Prefix of a cell that has no value. U+FDD0 is a noncharacter, reserved for internal use. */
const NO_VALUE = '\uFDD0';
const CELL = /<((?:\w+:)?)c\s([^<>]*[^/<>])>((?:[^<]|<(?!\/?\1c[\s>]))*)<\/\1c>/g;

const tooLarge = (limit: string): UsageError =>
  new UsageError(`the workbook exceeds the limit of ${limit}; save the worksheet as CSV`);
const tooManyBytes = (): UsageError => tooLarge(`${workbookBytesMax / 1024 ** 2} MiB unpacked`);

/**
 * Finds the header of the named worksheet, or of the only worksheet with data. Returns null if the
 * worksheet is empty.
 */
export async function readWorkbook(
  chunks: AsyncIterable<Buffer>,
  sheetName: string | undefined,
  matcher: ColumnMatcher,
): Promise<Table | null> {
  const sheets = await readSheets(chunks);
  const chosen = sheets.filter(({ sheet, data }) =>
    sheetName === undefined ? data.length > 0 : sheet === sheetName,
  );
  const names = sheets.map(({ sheet }) => sheet).join(', ');
  if (chosen.length > 1)
    throw new UsageError(`the workbook has several worksheets (${names}): choose one with --sheet`);
  if (chosen.length === 0 && sheetName !== undefined)
    throw new UsageError(`the workbook has no worksheet ${sheetName}; its worksheets are ${names}`);
  const rows = rowsOf(chosen[0]?.data ?? []);
  const first: TableRow[] = [];
  while (first.length < headerRowsMax) {
    const next = rows.next();
    if (next.done === true) break;
    first.push(next.value);
  }
  const header = chooseHeader(first, matcher);
  if (header === undefined) return null;
  function* below(line: number): Generator<TableRow> {
    yield* first.filter((row) => row.line > line);
    yield* rows;
  }
  return { header, separator: null, rows: below(header.line) };
}

async function readSheets(
  chunks: AsyncIterable<Buffer>,
): Promise<readonly { sheet: string; data: readonly (readonly unknown[])[] }[]> {
  const parts: Buffer[] = [];
  let size = 0;
  for await (const chunk of chunks) {
    size += chunk.length;
    if (size > workbookBytesMax) throw tooManyBytes();
    parts.push(chunk);
  }
  try {
    const archive = prepareArchive(Buffer.concat(parts));
    return await readXlsxFile(archive, { trim: false, parseNumber: formatNumber });
  } catch (error) {
    if (error instanceof UsageError) throw error;
    throw new UsageError(
      `the file is a ZIP archive, but not a readable .xlsx workbook (${(error as Error).message}); save it as CSV`,
    );
  }
}

/**
 * Enforces the limits before the library allocates anything, and marks the cells that the library
 * would silently read as empty: errors such as `#N/A`, and formulas that were never calculated.
 */
function prepareArchive(archive: Buffer): Buffer {
  let bytes = 0;
  const files = unzipSync(archive, {
    filter: ({ name, size, originalSize }) => {
      if (!/\.(xml|rels)$/.test(name)) return false;
      bytes += Math.max(size, originalSize);
      if (bytes > workbookBytesMax) throw tooManyBytes();
      return true;
    },
  });
  let cells = 0;
  for (const [name, content] of Object.entries(files)) {
    // Latin-1 maps each byte to one character, so the text outside the replaced cells is unchanged.
    const xml = Buffer.from(content).toString('latin1');
    if (!/<(\w+:)?sheetData/.test(xml)) continue;
    let [rows, columns, lastRow] = [0, 0, 0];
    for (const [, row] of xml.matchAll(/<(?:\w+:)?row\s[^<>]*?\br=["']([^"']*)/g))
      lastRow = Math.max(lastRow, Number(row) || 0);
    const marked: string[] = [];
    let copied = 0;
    for (const match of xml.matchAll(CELL)) {
      const [whole, prefix = '', attributes = '', body = ''] = match;
      const [, letters = '', row = ''] = /\br=["']([A-Z]+)(\d+)/.exec(attributes) ?? [];
      rows = Math.max(rows, Number(row));
      columns = Math.max(columns, columnNumber(letters));
      const problem = missingValue(attributes, body);
      if (problem === null) continue;
      const value = `<${prefix}v>${Buffer.from(NO_VALUE).toString('latin1')}${problem}</${prefix}v>`;
      marked.push(
        xml.slice(copied, match.index),
        `<${prefix}c r="${letters}${row}" t="str">${value}</${prefix}c>`,
      );
      copied = match.index + whole.length;
    }
    cells += Math.max(rows * columns, lastRow);
    if (cells > workbookCellsMax)
      throw tooLarge(`${workbookCellsMax.toLocaleString('en-US')} cells`);
    if (copied > 0) files[name] = Buffer.from(marked.join('') + xml.slice(copied), 'latin1');
  }
  return Buffer.from(zipSync(files, { level: 0 }));
}

const columnNumber = (letters: string): number =>
  [...letters].reduce((number, letter) => number * 26 + letter.charCodeAt(0) - 64, 0);

/** Describes what a cell contains instead of a value, or returns null if it has a value. */
function missingValue(attributes: string, body: string): string | null {
  const value = /<(?:\w+:)?v(?:\s[^<>]*)?>([^<]+)/.exec(body)?.[1];
  if (/\bt=["']e["']/.test(attributes)) return `the error ${value ?? ''}`;
  const isUncalculated =
    value === undefined && /<(\w+:)?f[\s>/]/.test(body) && !/\bt=["']str["']/.test(attributes);
  return isUncalculated ? 'a formula without a saved result' : null;
}

/**
 * Returns the shortest text of a stored number: Excel stores 0.1 as 0.10000000000000001. Large
 * numbers keep their stored text, so that no digit is changed or invented.
 */
const formatNumber = (stored: string): string =>
  Math.abs(Number(stored)) < 1e15 ? String(Number(stored)) : stored;

function* rowsOf(data: readonly (readonly unknown[])[]): Generator<TableRow, void> {
  for (const [at, values] of data.entries()) {
    const cells = values.map(formatCell);
    if (isBlank(cells)) continue;
    const cellFaults = new Map<number, string>();
    for (const [index, cell] of cells.entries())
      if (cell.startsWith(NO_VALUE)) cellFaults.set(index, `contains ${cell.slice(1)}`);
    yield { line: at + 1, text: JSON.stringify(cells), cells, cellFaults };
  }
}

/** A date of a workbook has no time zone, so none is added here. */
function formatCell(value: unknown): string {
  if (!(value instanceof Date)) return String((value as string | boolean | null) ?? '');
  if (Number.isNaN(value.getTime())) return `${NO_VALUE}an invalid date`;
  // The library truncates fractions of a day, which can leave a time one millisecond early.
  const time = new Date(value.getTime() + (value.getUTCMilliseconds() === 999 ? 1 : 0));
  return time.toISOString().replace(/T00:00:00\.000Z$|(\.000)?Z$/, '');
}
