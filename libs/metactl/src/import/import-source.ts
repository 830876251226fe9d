import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import type { KindDeclaration } from '@metad/kinds';
import { describeFileError } from '@metad/settings/files/file-error.js';
import {
  countLineFeeds,
  decodeChunks,
  EncodingError,
} from '@metad/settings/files/text-decoding.js';
import { UsageError } from '@metad/terminal/errors.js';
import { parseImportLine, type CsvMapping, type ImportLine } from './import-line.js';
import { isJsonDocument, readJsonValues } from './json-values.js';
import { columnMatcherFor, tableLines } from './table-lines.js';
import { peek, tooLargeMessage, type TextEntry } from './text-lines.js';

interface SourceOptions {
  /** Path of the input file, or `-` for stdin. */
  readonly path: string;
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
  readonly note?: (text: string) => void;
  /** Receives each line, and returns the line that is yielded in its place. */
  readonly check?: (line: ImportLine) => ImportLine;
}

const ZIP_SIGNATURE = Buffer.from('PK\x03\x04', 'latin1');

/** Chooses the format from the file extension, or else from whether a CSV command was given. */
export function guessImportFormat(path: string, hasCsvCommand: boolean): 'ndjson' | 'csv' {
  if (/\.(csv|tsv|xlsx)$/i.test(path)) return 'csv';
  return hasCsvCommand && !/\.(nd)?jsonl?$/i.test(path) ? 'csv' : 'ndjson';
}

/**
 * Opens an import file and yields its lines in order, reading only as fast as they are consumed.
 */
export async function* openImportSource(options: SourceOptions): AsyncGenerator<ImportLine> {
  const { path, format, mapping, kind, sheet, note = () => undefined } = options;
  const { namespace, check = (line) => line } = options;
  const { bytes, isWorkbook, close } = await openBytes(path);
  try {
    if (format === 'ndjson' && !isWorkbook) {
      let number = 0;
      for await (const entries of readJsonValues(decodeChunks(bytes))) {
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
      : await (await import('./csv.js')).readCsv(decodeChunks(bytes), matcher);
    if (table === null) return;
    if (table.header.line > 1)
      note(`the header is on line ${table.header.line}; the lines above it are skipped`);
    for await (const line of tableLines(table, matcher, mapping, kind, note)) yield check(line);
  } catch (error) {
    throw asUsageError(path, error);
  } finally {
    close();
  }
}

/**
 * Estimates the number of lines of an input file, as the total for the progress bar. It also throws
 * any error in the file's encoding or in the structure of a JSON array, before a line is sent.
 * Returns null for a workbook, and for a pipe, which can be read only once.
 */
export async function countLines(path: string): Promise<number | null> {
  if (path === '-' || !(await stat(path)).isFile()) return null;
  const { bytes, isWorkbook, close } = await openBytes(path);
  try {
    if (isWorkbook) return null;
    const { head, all } = await peek(decodeChunks(bytes), 1);
    let count = 0;
    if (isJsonDocument(head.join(''))) {
      for await (const entries of readJsonValues(all)) count += [...entries].length;
      return count;
    }
    let last = '\n';
    for await (const chunk of all) {
      count += countLineFeeds(chunk);
      last = chunk;
    }
    return last.endsWith('\n') ? count : count + 1;
  } catch (error) {
    throw asUsageError(path, error);
  } finally {
    close();
  }
}

async function openBytes(
  path: string,
): Promise<{ bytes: AsyncIterable<Buffer>; isWorkbook: boolean; close: () => void }> {
  const stream = path === '-' ? process.stdin : createReadStream(path);
  const { head, all } = await peek(stream as AsyncIterable<Buffer>, ZIP_SIGNATURE.length).catch(
    (error: Error) => {
      throw new UsageError(`cannot read ${path}: ${describeFileError(error)}`);
    },
  );
  const isWorkbook = Buffer.concat(head, ZIP_SIGNATURE.length).equals(ZIP_SIGNATURE);
  return { bytes: all, isWorkbook, close: () => void stream.destroy() };
}

const asUsageError = (path: string, error: unknown): unknown =>
  error instanceof EncodingError
    ? new UsageError(`${path === '-' ? 'stdin' : path}: ${error.message}`)
    : error;

function jsonLine(number: number, entry: TextEntry, namespace: string | null): ImportLine {
  const { line: fileLine, text, isTooLarge } = entry;
  if (isTooLarge)
    return { number, fileLine, text, command: null, fault: tooLargeMessage, code: 'TOO_LARGE' };
  const { command, fault } = parseImportLine(number, text, namespace);
  return { number, fileLine, text, command, fault };
}
