/**
 * Reads CSV as RFC 4180 defines it and as people save it. `csv-parse` is given one row at a time,
 * so that a malformed row is rejected alone and each row keeps its original text and line number.
 */
import { CsvError, parse, type Options } from 'csv-parse/sync';
import { UsageError } from '@metad/terminal/errors.js';
import {
  chooseHeader,
  columnsMax,
  headerRowsMax,
  type ColumnMatcher,
  type Table,
  type TableRow,
} from './column-matcher.js';
import { entryCharsMax, readLines, tooLargeMessage, type TextEntry } from './text-lines.js';

const SEPARATORS = [',', ';', '\t', '|'];
/** Maximum length of a line that is considered as the header. */
const headerCharsMax = 256 * 1024;
/** Maximum number of lines in one row. */
const rowLinesMax = 500_000;

interface Dialect {
  readonly separator: string;
  /** True if the header has spaces after its separators. Such spaces are then never data. */
  readonly isPadded: boolean;
}

type Split = readonly string[] | 'unclosed' | 'ambiguous';

const QUOTE_FAULTS = {
  unclosed: 'a cell begins with a quotation mark, but has no matching closing quote',
  ambiguous:
    'the quotation marks of a cell are ambiguous: enclose the cell in quotes and double each quote inside it',
};

/**
 * Finds the header and the separator of a CSV file. Lines above the header, such as a title, are
 * skipped. Returns null if the file is empty.
 */
export async function readCsv(
  chunks: AsyncIterable<string>,
  matcher: ColumnMatcher,
): Promise<Table | null> {
  const lines = new LineQueue(readLines(chunks));
  const read: TextEntry[] = [];
  const candidates: (TableRow & Dialect & { readonly end: number })[] = [];
  for (let tried = 0; tried < headerRowsMax;) {
    const entry = await lines.next();
    if (entry === null) break;
    if (/^[\s,;|]*$/.test(entry.text) && read.length === 0) continue;
    const group = await takeWrappedHeader(entry, lines);
    read.push(...group);
    const text = joinLines(group);
    if (entry.isTooLarge || text.length > headerCharsMax) {
      if (candidates.length > 0) break;
      throw new UsageError(`line ${entry.line} is too long to be the header of a CSV file`);
    }
    if (text.trim() === '' && read.length < 1_000) continue;
    tried += 1;
    const readings = SEPARATORS.flatMap((separator) => {
      const isPadded = text.includes(separator) && text.split(separator).slice(1).every(isIndented);
      const cells = splitRow(text, { separator, isPadded });
      if (typeof cells === 'string' || cells.length > columnsMax) return [];
      return [{ line: entry.line, text, cells, separator, isPadded, end: read.length }];
    }).sort((a, b) => b.cells.length - a.cells.length);
    candidates.push(...readings);
    if (readings.some(({ cells }) => matcher.isHeader(cells))) break;
  }
  if (read.length === 0) return null;
  const header = chooseHeader(candidates, matcher);
  if (header === undefined)
    throw new UsageError(`line ${read[0]?.line}: ${QUOTE_FAULTS.unclosed} in the header`);
  lines.putBack(read.slice(header.end));
  return { header, separator: header.separator, rows: readRows(lines, header) };
}

const isIndented = (cell: string): boolean => cell.startsWith(' ');

const hasOddQuotes = (text: string): boolean => text.replace(/[^"]+/g, '').length % 2 === 1;

const joinLines = (lines: readonly TextEntry[]): string =>
  lines
    .map(({ text }) => text)
    .join('\n')
    .replace(/\r$/, '');

/** Returns the lines of a header whose quoted cells may contain line breaks. */
async function takeWrappedHeader(first: TextEntry, lines: LineQueue): Promise<TextEntry[]> {
  const group = [first];
  const isOpen = (): boolean => {
    const text = joinLines(group);
    return (
      text.length <= headerCharsMax &&
      hasOddQuotes(text) &&
      SEPARATORS.some((separator) => splitRow(text, { separator, isPadded: false }) === 'unclosed')
    );
  };
  while (isOpen()) {
    const next = group.length < 100 ? await lines.next() : null;
    if (next === null) {
      lines.putBack(group.slice(1));
      return [first];
    }
    group.push(next);
  }
  return group;
}

/** Yields the rows. Empty lines are omitted, but rows of empty cells are not. */
async function* readRows(lines: LineQueue, dialect: Dialect): AsyncGenerator<TableRow> {
  // A failed search for a closing quote would fail again from any line that it passed.
  let searchedUpTo = 0;
  try {
    for (let first = await lines.next(); first !== null; first = await lines.next()) {
      const { line, isTooLarge } = first;
      const text = joinLines([first]);
      if (text === '') continue;
      if (isTooLarge) {
        yield { line, text, cells: [], fault: tooLargeMessage, isTooLarge };
        continue;
      }
      const cells = splitRow(text, dialect);
      if (cells === 'unclosed' && line >= searchedUpTo) {
        const row = await readMultilineRow(first, lines, dialect);
        if (row !== null) {
          yield row;
          continue;
        }
        searchedUpTo = lines.lastLineRead;
      }
      yield typeof cells === 'string'
        ? { line, text, cells: [], fault: QUOTE_FAULTS[cells] }
        : { line, text, cells };
    }
  } finally {
    await lines.close();
  }
}

/**
 * Reads a row whose first line ends inside a quoted cell. If the following lines do not complete
 * the row, the quote was a mistake: they are put back, and the result is null.
 */
async function readMultilineRow(
  first: TextEntry,
  lines: LineQueue,
  dialect: Dialect,
): Promise<TableRow | null> {
  const { line } = first;
  const group = [first];
  let length = first.text.length;
  for (let next = await lines.next(); next !== null; next = await lines.next()) {
    group.push(next);
    length += next.text.length + 1;
    if (next.isTooLarge || length > entryCharsMax || group.length > rowLinesMax)
      throw new UsageError(
        `line ${line}: the CSV row is too long: check for a missing closing quote`,
      );
    // A line that begins inside a quoted cell ends the row unless it also ends inside one.
    if (!next.text.includes('"') || splitRow(`"${joinLines([next])}`, dialect) === 'unclosed')
      continue;
    const text = joinLines(group);
    const cells = splitRow(text, dialect);
    if (typeof cells !== 'string') return { line, text, cells };
    break;
  }
  lines.putBack(group.slice(1));
  return null;
}

/** Splits a row into cells. A quote inside an unquoted cell, as in `19" rack`, is data. */
function splitRow(text: string, { separator, isPadded }: Dialect): Split {
  if (!text.includes('"')) {
    const cells = text.split(separator, columnsMax + 1);
    return isPadded ? cells.map((cell) => cell.trim()) : cells;
  }
  const strict = parseRow(text, { delimiter: separator, trim: isPadded });
  if (strict !== 'ambiguous') return strict;
  const trimmed = parseRow(text, { delimiter: separator, trim: true });
  if (typeof trimmed !== 'string') return trimmed;
  const relaxed = parseRow(text, { delimiter: separator, relax_quotes: true });
  if (typeof relaxed === 'string') return relaxed;
  if (!isUnambiguous(text, relaxed, separator)) return 'ambiguous';
  return isPadded ? relaxed.map((cell) => cell.trim()) : relaxed;
}

function parseRow(text: string, options: Options): Split {
  try {
    const [cells = [], other] = parse(text, { ...options, record_delimiter: '\n' });
    return other === undefined ? cells : 'ambiguous';
  } catch (error) {
    if (!(error instanceof CsvError)) throw error;
    return error.code === 'CSV_QUOTE_NOT_CLOSED' ? 'unclosed' : 'ambiguous';
  }
}

/**
 * Returns true if each cell appears in the row either correctly quoted or literally. A literal
 * cell must not look like a quoted one, as `"the "old" hall"` does.
 */
function isUnambiguous(text: string, cells: readonly string[], separator: string): boolean {
  let at = 0;
  for (const cell of cells) {
    const quoted = `"${cell.replaceAll('"', '""')}"`;
    const looksQuoted = /^\s*".*"\s*$/s.test(cell) || cell.includes(separator) || /\n/.test(cell);
    if (text.startsWith(quoted, at)) at += quoted.length + 1;
    else if (text.startsWith(cell, at) && !looksQuoted) at += cell.length + 1;
    else return false;
  }
  return at === text.length + 1;
}

/** A stream of lines to which lines that were read ahead can be returned. */
class LineQueue {
  /** Number of the line that `next` returned last. */
  lastLineRead = 0;
  /** The lines that were read ahead or passed to `putBack`. The last element is read next. */
  private readonly unread: TextEntry[] = [];

  constructor(private readonly source: AsyncGenerator<TextEntry[], void>) {}

  async next(): Promise<TextEntry | null> {
    if (this.unread.length === 0) this.putBack((await this.source.next()).value ?? []);
    const entry = this.unread.pop() ?? null;
    this.lastLineRead = entry?.line ?? this.lastLineRead;
    return entry;
  }

  putBack(lines: TextEntry[]): void {
    for (const line of lines.reverse()) this.unread.push(line);
  }

  async close(): Promise<void> {
    await this.source.return();
  }
}
