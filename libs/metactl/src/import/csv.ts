/**
 * Reads CSV as RFC 4180 defines it and as people save it. Each row keeps the text of its lines, from
 * which its command id is derived.
 */
import { pipeline, Readable } from 'node:stream';
import { CsvError, parse, type Options } from 'csv-parse';
import * as csvSync from 'csv-parse/sync';
import { UsageError } from '@metad/terminal/errors.js';
import {
  chooseHeader,
  columnsMax,
  headerRowsMax,
  isBlank,
  type ColumnMatcher,
  type Table,
  type TableRow,
} from './column-matcher.js';
import { entryCharsMax, headChars, peekText, readLines, type TextEntry } from './text-lines.js';

interface Dialect {
  readonly separator: string;
  /** True if the header has spaces after its separators. Such spaces are then never data. */
  readonly isPadded: boolean;
}

const DIALECTS: readonly Dialect[] = [',', ';', '\t', '|'].flatMap((separator) =>
  [false, true].map((isPadded) => ({ separator, isPadded })),
);
/** Maximum number of lines in a header whose cells contain line breaks. */
const headerLinesMax = 100;

const AMBIGUOUS_QUOTES =
  'the quotation marks of a cell are ambiguous: enclose the cell in quotes and double each quote inside it';

/**
 * Finds the header and the separator of a CSV file. Lines above the header, such as a title, are
 * skipped. Returns null if the file is empty.
 */
export async function readCsv(
  chunks: AsyncIterable<string>,
  matcher: ColumnMatcher,
): Promise<Table | null> {
  const { head, all } = await peekText(chunks);
  const lines: TextEntry[] = [];
  for await (const group of readLines(Readable.from([head])))
    for (const line of group) lines.push(line);
  const first = lines.findIndex(({ text }) => !/^[\s,;|]*$/.test(text));
  if (first === -1 && head.length < headChars) return null;
  const candidates = lines
    .slice(first)
    .filter(({ text }) => text.trim() !== '')
    .slice(0, headerRowsMax)
    .flatMap(({ line }) =>
      DIALECTS.flatMap(
        (dialect) => readAsHeader(lines.slice(line - 1, line - 1 + headerLinesMax), dialect) ?? [],
      ).sort((one, other) => other.cells.length - one.cells.length),
    );
  const header = chooseHeader(candidates, matcher);
  if (header === undefined) {
    throw new UsageError(
      `the file begins with no header that can be read: check its quotation marks, and that it has at most ${columnsMax.toLocaleString('en-US')} columns`,
    );
  }
  const lastLine = header.line + countLineFeeds(header.text);
  return { header, separator: header.separator, rows: readRows(readLines(all), lastLine, header) };
}

/** Returns the row with which the lines begin, or null if it cannot be a header in this dialect. */
function readAsHeader(lines: readonly TextEntry[], dialect: Dialect): (TableRow & Dialect) | null {
  const { separator, isPadded } = dialect;
  const builder = new RowBuilder(dialect);
  let row: TableRow;
  try {
    const [cells = []] = csvSync.parse(builder.addLines(lines), { ...optionsOf(dialect), to: 1 });
    row = builder.takeRow(cells);
  } catch (error) {
    if (error instanceof csvSync.CsvError || error instanceof UsageError) return null;
    throw error;
  }
  const [, ...later] = row.text.split(separator);
  const hasPadding = later.length > 0 && later.every((cell) => cell.startsWith(' '));
  const fits = hasPadding === isPadded && !isBlank(row.cells) && row.cells.length <= columnsMax;
  return fits ? { ...row, ...dialect } : null;
}

/** Yields the rows after a line. Empty lines are omitted, but rows of empty cells are not. */
async function* readRows(
  groups: AsyncIterable<TextEntry[]>,
  afterLine: number,
  dialect: Dialect,
): AsyncGenerator<TableRow> {
  const builder = new RowBuilder(dialect);
  async function* texts(): AsyncGenerator<string> {
    for await (const lines of groups)
      yield builder.addLines(lines.filter(({ line }) => line > afterLine));
  }
  const parser = parse({
    ...optionsOf(dialect),
    // The library's types allow another type of record only together with the option `columns`.
    on_record: (cells) => builder.takeRow(cells) as never,
  });
  try {
    // An error of either stream ends the iteration.
    const rows: AsyncIterable<TableRow> = pipeline(texts, parser, () => undefined);
    for await (const row of rows) if (row.text !== '') yield row;
  } catch (error) {
    throw error instanceof CsvError ? unclosedQuoteError(builder.nextLine) : error;
  }
}

/** A quote inside an unquoted cell, as in `19" rack`, is data. */
const optionsOf = ({ separator, isPadded }: Dialect) =>
  ({
    delimiter: separator,
    record_delimiter: ['\r\n', '\n'],
    trim: isPadded,
    relax_quotes: true,
    relax_column_count: true,
    max_record_size: entryCharsMax,
  }) satisfies Options;

/** The end of such a row is unknown, so the rows after it cannot be read either. */
const unclosedQuoteError = (line: number): UsageError =>
  new UsageError(
    `line ${line}: a cell begins with a quotation mark, but does not end with one; add the closing quote, and double each quote inside the cell`,
  );

const countLineFeeds = (text: string): number => text.split('\n').length - 1;

/** Pairs the cells that the parser returns with the lines that it was given. */
class RowBuilder {
  /** Number of the line on which the next row begins. */
  nextLine = 0;
  private readonly lines = new Map<number, string>();

  constructor(private readonly dialect: Dialect) {}

  /** Returns the text for the parser. */
  addLines(lines: readonly TextEntry[]): string {
    this.nextLine ||= lines[0]?.line ?? 0;
    for (const { line, text } of lines) this.lines.set(line, text);
    return lines.map(({ text }) => `${text}\n`).join('');
  }

  takeRow(cells: readonly string[]): TableRow {
    const line = this.nextLine;
    const texts = Array.from({ length: countLineFeeds(cells.join('')) + 1 }, () => {
      const text = this.lines.get(this.nextLine);
      this.lines.delete(this.nextLine++);
      return text;
    });
    const text = texts.join('\n').replace(/\r$/, '');
    if (!text.includes('"') || isUnambiguous(text, cells, this.dialect))
      return { line, text, cells };
    if (texts.length > 1) throw unclosedQuoteError(line);
    return { line, text, cells: [], fault: AMBIGUOUS_QUOTES };
  }
}

/**
 * Returns true if each cell appears in the row either correctly quoted or literally. A literal
 * cell must not look like a quoted one, as `"the "old" hall"` does. The parser would accept any quotes.
 */
function isUnambiguous(
  text: string,
  cells: readonly string[],
  { separator, isPadded }: Dialect,
): boolean {
  let rest = text;
  for (const cell of cells) {
    const quoted = `"${cell.replaceAll('"', '""')}"`;
    const looksQuoted = /^\s*".*"\s*$/s.test(cell) || cell.includes(separator) || /\n/.test(cell);
    const written = [quoted, ...(looksQuoted ? [] : [cell])].find((form) =>
      (isPadded ? rest.trimStart() : rest).startsWith(form),
    );
    if (written === undefined) return false;
    const end = rest.indexOf(separator, rest.indexOf(written) + written.length);
    rest = end === -1 ? '' : rest.slice(end + 1);
  }
  return true;
}
