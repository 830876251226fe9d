import { createReadStream, statSync } from 'node:fs';
import { Readable } from 'node:stream';
import type { KindDeclaration } from '@metad/kinds';
import { describeFileError } from '@metad/settings/files/file-error.js';
import { createDecoder, EncodingError } from '@metad/settings/files/text-decoding.js';
import { UsageError } from '@metad/terminal/errors.js';
import { parseImportLine, type CsvMapping, type ImportLine } from './import-line.js';
import { readJsonValues } from './json-values.js';
import { columnMatcherFor, tableLines } from './table-lines.js';
import { peek, type TextEntry } from './text-lines.js';

interface SourceOptions {
  /** Path of the input file, or `-` for stdin. */
  readonly path: string;
  /** The content of the input. See `prepareBytes`. */
  readonly bytes: AsyncIterable<Buffer>;
  /** The input's format. A JSON array counts as `ndjson`, and an `.xlsx` workbook as `csv`. */
  readonly format: 'ndjson' | 'csv';
  /** Default namespace for lines that do not specify one. */
  readonly namespace: string | null;
  /** Mapping from columns to commands. Required for CSV input. */
  readonly mapping: CsvMapping | null;
  /**
   * Declaration of the record kind that the CSV rows describe, or null if unknown. CSV values are
   * converted to the field types in this declaration.
   */
  readonly kind: KindDeclaration | null;
  /** Name of the worksheet, if the input is a workbook. */
  readonly sheet?: string | undefined;
  /** Receives remarks for the user, such as that a title above the header was skipped. */
  readonly note?: ((text: string) => void) | undefined;
  /** Receives each line, and returns the line that is yielded in its place. */
  readonly check?: (line: ImportLine) => ImportLine;
}

const ZIP_SIGNATURE = Buffer.from('PK\x03\x04', 'latin1');
/** Maximum size of an input from a pipe, which is kept in memory. */
const pipeBytesMax = 1024 * 1024 * 1024;

/** Chooses the format from the file extension, or else from whether a CSV command was given. */
export function guessImportFormat(path: string, hasCsvCommand: boolean): 'ndjson' | 'csv' {
  if (/\.(csv|tsv|xlsx)$/i.test(path)) return 'csv';
  return hasCsvCommand && !/\.(nd)?jsonl?$/i.test(path) ? 'csv' : 'ndjson';
}

/**
 * Returns a function that reads an input from its beginning. A pipe can be read only once, so it is
 * kept in memory. A temporary file could expose secret values.
 */
export async function prepareBytes(path: string): Promise<() => AsyncIterable<Buffer>> {
  const found = path === '-' ? null : statSync(path, { throwIfNoEntry: false });
  if (found === undefined) throw new UsageError(`file ${path} does not exist`);
  if (found?.isFile() === true) return () => readBytes(path);
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of readBytes(path)) {
    size += chunk.length;
    if (size > pipeBytesMax) {
      throw new UsageError(
        `the input exceeds the limit of ${pipeBytesMax / 1024 ** 3} GiB for a pipe; save it as a file, and import that`,
      );
    }
    chunks.push(chunk);
  }
  return () => Readable.from(chunks);
}

/** Reads a file, or stdin for `-`. */
export async function* readBytes(path: string): AsyncGenerator<Buffer> {
  try {
    yield* (path === '-' ? process.stdin : createReadStream(path)) as AsyncIterable<Buffer>;
  } catch (error) {
    throw new UsageError(`cannot read ${path}: ${describeFileError(error as Error)}`);
  }
}

/**
 * Opens an import file and yields its lines in order, reading only as fast as they are consumed.
 */
export async function* openImportSource(options: SourceOptions): AsyncGenerator<ImportLine> {
  const { path, format, mapping, kind, sheet, note = () => undefined } = options;
  const { namespace, check = (line) => line } = options;
  const { head, all: bytes } = await peek(options.bytes, ZIP_SIGNATURE.length);
  const start = Buffer.concat(head, ZIP_SIGNATURE.length);
  const isWorkbook = start.equals(ZIP_SIGNATURE);
  try {
    if (format === 'ndjson' && !isWorkbook) {
      let number = 0;
      for await (const entries of readJsonValues(decodeChunks(start, bytes))) {
        for (const entry of entries) yield check(jsonLine((number += 1), entry, namespace));
      }
      return;
    }
    if (mapping === null)
      throw new UsageError('a CSV file or workbook requires --format csv and --command');
    if (sheet !== undefined && !isWorkbook)
      throw new UsageError('--sheet applies only to .xlsx workbooks');
    const matcher = columnMatcherFor(mapping, kind);
    const table = isWorkbook
      ? await (await import('./workbook.js')).readWorkbook(bytes, sheet, matcher)
      : await (await import('./csv.js')).readCsv(decodeChunks(start, bytes), matcher);
    if (table === null) return;
    if (table.header.line > 1)
      note(`the header is on line ${table.header.line}; the lines above it are skipped`);
    for await (const line of tableLines(table, matcher, mapping, kind)) yield check(line);
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error;
    throw new UsageError(`${path === '-' ? 'stdin' : path}: ${error.message}`);
  }
}

async function* decodeChunks(start: Buffer, chunks: AsyncIterable<Buffer>): AsyncGenerator<string> {
  const decode = createDecoder(start);
  for await (const chunk of chunks) yield decode(chunk, false);
  yield decode(Buffer.alloc(0), true);
}

function jsonLine(number: number, { line, text }: TextEntry, namespace: string | null): ImportLine {
  const { command, fault } = parseImportLine(number, text, namespace);
  return { number, fileLine: line, text, command, fault };
}
