import { isObject } from '@metad/foundation';
import { FILE_BYTES_MAX, readTextFile } from './files/text-file.js';
import { parseYamlDocument } from './files/yaml-file.js';
import {
  ConfigurationError,
  environmentSchema,
  type ConfigurationProblem,
} from './configuration.js';
import { findLegacyValues, type LegacyValues } from './legacy-numbers.js';
import { findClosestVariableName } from './unknown-variables.js';

const VARIABLES = Object.keys(environmentSchema.shape);
const problemsMax = 100;

export interface SettingsFile {
  readonly values: Record<string, string>;
  readonly legacy: LegacyValues;
}

/**
 * Reads the YAML or JSON file that `METAD_CONFIG_FILE` names. Each value is the string that was
 * written, as in the environment: `01` is not the number 1. Throws ConfigurationError.
 */
export function readSettingsFile(file: string): SettingsFile {
  const wrong = (reason: string): ConfigurationError =>
    new ConfigurationError([{ variable: 'METAD_CONFIG_FILE', reason: `${file}: ${reason}` }]);
  let text: string;
  let value: unknown;
  try {
    text = readTextFile(file, FILE_BYTES_MAX.settings);
    ({ value } = parseYamlDocument(text, { isSensitive: true, scalarsAsWritten: true }));
  } catch (error) {
    throw wrong((error as Error).message);
  }
  if (!isObject(value)) throw wrong('must be a mapping of variables, such as METAD_NODE: n1');
  const faults = Object.entries(value)
    .slice(0, VARIABLES.length + problemsMax)
    .flatMap(([name, given]) => checkSetting(file, name, given));
  if (faults.length > 0) throw new ConfigurationError(faults);
  const values = value as Record<string, string>;
  return { values, legacy: findLegacyValues(text, values) };
}

function checkSetting(file: string, name: string, given: unknown): ConfigurationProblem[] {
  if (!VARIABLES.includes(name)) {
    const near = findClosestVariableName(name, VARIABLES);
    const hint = near === null ? '' : `; did you mean ${near}?`;
    return [{ variable: name, reason: `in ${file} is not a setting of metad${hint}` }];
  }
  if (typeof given === 'string') return [];
  return [{ variable: name, reason: `in ${file} must be a string or a number` }];
}
