import { createReadStream } from 'node:fs';
import type { Readable } from 'node:stream';
import type { KindDeclaration } from '@metad/kinds';
import { UsageError } from '../../errors.js';
import { parseKeyValueArguments } from '../input/assignments.js';
import { coerceFieldTypes } from '../input/coerce-field-types.js';
import { readCsv } from './csv.js';
import {
  parseImportLine,
  type CsvMapping,
  type ImportCommand,
  type ImportLine,
} from './import-line.js';

interface SourceOptions {
  /** Path of the input file, or `-` for stdin. */
  readonly path: string;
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
}

/**
 * Opens an import file and yields its lines in order, reading only as fast as they are consumed.
 */
export function openImportSource(options: SourceOptions): AsyncGenerator<ImportLine> {
  const chunks = openText(options.path);
  if (options.format === 'ndjson') return ndjsonLines(chunks, options.namespace);
  if (options.mapping === null)
    throw new UsageError('a CSV import requires --command and --column, or --csv-map');
  return csvLines(chunks, options.mapping, options.kind);
}

/**
 * Counts the lines of an input file, as the total for the progress bar. A CSV row with line breaks
 * in a quoted field counts as several lines. Returns null for stdin.
 */
export async function countLines(path: string): Promise<number | null> {
  if (path === '-') return null;
  let lines = 0;
  let last = 0x0a;
  for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
    for (let at = chunk.indexOf(0x0a); at !== -1; at = chunk.indexOf(0x0a, at + 1)) lines += 1;
    last = chunk.at(-1) ?? last;
  }
  return last === 0x0a ? lines : lines + 1;
}

function openText(path: string): AsyncIterable<string> {
  const stream: Readable = path === '-' ? process.stdin : createReadStream(path);
  stream.setEncoding('utf8');
  return stream as AsyncIterable<string>;
}

async function* ndjsonLines(
  chunks: AsyncIterable<string>,
  namespace: string | null,
): AsyncGenerator<ImportLine> {
  let rest = '';
  let number = 0;
  const take = (text: string): ImportLine | null => {
    if (text.trim() === '') return null;
    number += 1;
    return parseImportLine(number, text.replace(/\r$/, ''), namespace);
  };
  for await (const chunk of chunks) {
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    for (const text of lines) {
      const line = take(text);
      if (line !== null) yield line;
    }
  }
  const line = take(rest);
  if (line !== null) yield line;
}

async function* csvLines(
  chunks: AsyncIterable<string>,
  mapping: CsvMapping,
  kind: KindDeclaration | null,
): AsyncGenerator<ImportLine> {
  let header: readonly string[] | null = null;
  let number = 0;
  for await (const { fields, text } of readCsv(chunks)) {
    if (header === null) {
      header = fields;
      mustHaveColumns(header, mapping);
      continue;
    }
    number += 1;
    if (fields.length !== header.length) {
      const fault = `the row has ${fields.length} fields, but the header has ${header.length}`;
      yield { number, text, command: null, fault };
      continue;
    }
    yield { number, text, command: commandOf(header, fields, mapping, kind), fault: null };
  }
}

function mustHaveColumns(header: readonly string[], mapping: CsvMapping): void {
  const missing = Object.values(mapping.columns).filter((name) => !header.includes(name));
  if (missing.length === 0) return;
  throw new UsageError(
    `the CSV file has no column ${missing.join(', ')}; its columns are ${header.join(', ')}`,
  );
}

function commandOf(
  header: readonly string[],
  fields: readonly string[],
  mapping: CsvMapping,
  kind: KindDeclaration | null,
): ImportCommand {
  const pairs = Object.entries(mapping.columns)
    .map(([field, column]) => [field, fields[header.indexOf(column)] ?? ''] as const)
    .filter(([, value]) => value !== '')
    .map(([field, value]) => `${field}=${value}`);
  const said = {
    ...structuredClone(mapping.constants),
    ...parseKeyValueArguments('--column', pairs),
  };
  const data = kind === null ? said : coerceFieldTypes(kind, said);
  return { namespace: mapping.namespace, command: mapping.command, data };
}
