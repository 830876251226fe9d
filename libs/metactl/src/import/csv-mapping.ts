import { isObject } from '@metad/foundation';
import { findUnknownKeys } from '@metad/settings/files/file-warning.js';
import { lineOfJsonKey, parseJsonText } from '@metad/settings/files/json-file.js';
import { FILE_BYTES_MAX, readTextFile } from '@metad/settings/files/text-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import type { CsvMapping } from './import-line.js';

const KEYS: readonly (keyof CsvMapping)[] = ['command', 'namespace', 'columns', 'constants'];

/** Reads the file of `--csv-map`, in which every property is optional. */
export function readCsvMappingFile(file: string): Partial<CsvMapping> {
  const invalid = (reason: string): UsageError => new UsageError(`--csv-map ${file}: ${reason}`);
  let text: string;
  let value: unknown;
  try {
    text = readTextFile(file, FILE_BYTES_MAX.keyMap);
    value = parseJsonText(text);
  } catch (error) {
    throw invalid((error as Error).message);
  }
  if (!isObject(value)) throw invalid('the file must contain one JSON object');
  const [unknown] = findUnknownKeys(value, KEYS);
  if (unknown !== undefined)
    throw invalid(
      `line ${lineOfJsonKey(text, unknown.key)}: ${unknown.subject} is not allowed${unknown.hint}`,
    );
  const { command = '', namespace = '', columns = {}, constants = {} } = value;
  if (typeof command !== 'string') throw invalid('"command" must be a string');
  if (typeof namespace !== 'string') throw invalid('"namespace" must be a string');
  if (!isObject(columns) || Object.values(columns).some((name) => typeof name !== 'string')) {
    throw invalid('"columns" must be an object that maps fields to column names');
  }
  if (!isObject(constants)) throw invalid('"constants" must be an object');
  return value;
}
