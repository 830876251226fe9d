import { isObject } from '@metad/foundation';
import { readJsonFile } from '../../../files/json-file.js';
import { FILE_BYTES_MAX } from '../../../files/text-file.js';
import { unknownKeyWarnings } from '../../../files/unknown-keys.js';
import { UsageError } from '../../errors.js';
import type { CsvMapping } from './import-line.js';

/** Reads the file of `--csv-map`, in which every property is optional. */
export function readCsvMappingFile(
  file: string,
  warn: (text: string) => void,
): Partial<CsvMapping> {
  const invalid = (reason: string): UsageError => new UsageError(`--csv-map ${file}: ${reason}`);
  let value: unknown;
  try {
    value = readJsonFile(file, FILE_BYTES_MAX.keyMap);
  } catch (error) {
    throw invalid((error as Error).message);
  }
  if (!isObject(value)) throw invalid('the file must contain one JSON object');
  const known = ['command', 'namespace', 'columns', 'constants'];
  for (const warning of unknownKeyWarnings(value, known, () => file)) warn(warning);
  const { command = '', namespace = '', columns = {}, constants = {} } = value;
  if (typeof command !== 'string') throw invalid('"command" must be a string');
  if (typeof namespace !== 'string') throw invalid('"namespace" must be a string');
  if (!isObject(columns) || Object.values(columns).some((name) => typeof name !== 'string')) {
    throw invalid('"columns" must be an object that maps fields to column names');
  }
  if (!isObject(constants)) throw invalid('"constants" must be an object');
  return value;
}
