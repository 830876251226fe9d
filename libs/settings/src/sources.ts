import {
  ConfigurationError,
  environmentSchema,
  readNonEmptyEnvVariable,
  type ConfigurationProblem,
  type EnvironmentVariable,
} from './configuration.js';
import { keepLegacyValues } from './legacy-numbers.js';
import {
  readNodeSecret,
  readSecret,
  SECRET_FILE_VARIABLES,
  secretNameOfFileVariable,
  type SecretFileVariable,
} from './secrets.js';
import { readSettingsFile, type SettingsFile } from './settings-file.js';

export type SettingSource = 'default' | 'file' | 'environment' | 'flag';

/**
 * A node's raw settings, merged from flags, environment and configuration file, with the source of
 * each.
 */
export interface MergedSettings {
  readonly environment: NodeJS.ProcessEnv;
  readonly sources: ReadonlyMap<EnvironmentVariable, SettingSource>;
  /** Problems of the settings file and the secret files that do not prevent startup. */
  readonly warnings: readonly ConfigurationProblem[];
}

const VARIABLES = Object.keys(environmentSchema.shape) as EnvironmentVariable[];
const NO_FILE: SettingsFile = { values: {}, legacy: {} };

/** Returns the value of the setting `secret` from its file. */
type SecretFileReader = (secret: string, path: string, warn: (reason: string) => void) => string;
const readFromDisk: SecretFileReader = (secret, path, warn) =>
  secret === 'METAD_NODE_SECRET' ? readNodeSecret(path, warn) : readSecret(path);

/**
 * Merges the settings from all sources. Flags override the environment, which overrides the YAML or
 * JSON file that `METAD_CONFIG_FILE` names. Secrets are read from their files. Throws
 * ConfigurationError.
 */
export function mergeSettingsFromAllSources(
  fromFlags: Readonly<Record<string, string>>,
  process: NodeJS.ProcessEnv,
  readSecretFile: SecretFileReader = readFromDisk,
): MergedSettings {
  const file = process['METAD_CONFIG_FILE'] ?? '';
  const { values: fromFile, legacy } = file === '' ? NO_FILE : readSettingsFile(file);
  const sources = new Map<EnvironmentVariable, SettingSource>();
  for (const variable of VARIABLES) {
    if (fromFlags[variable] !== undefined) sources.set(variable, 'flag');
    else if (process[variable] !== undefined) sources.set(variable, 'environment');
    else if (fromFile[variable] !== undefined) sources.set(variable, 'file');
    else sources.set(variable, 'default');
  }
  const environment = { ...fromFile, ...process, ...fromFlags };
  const notOverridden = Object.entries(legacy).filter(
    ([variable]) => sources.get(variable as EnvironmentVariable) === 'file',
  );
  const warnings = keepLegacyValues(environment, Object.fromEntries(notOverridden));
  const faults = SECRET_FILE_VARIABLES.flatMap((file) => {
    if (readNonEmptyEnvVariable(environment, file) === undefined) return [];
    sources.set(secretNameOfFileVariable(file), sources.get(file) ?? 'default');
    const warn = (reason: string): void => void warnings.push({ variable: file, reason });
    return takeSecret(environment, file, (secret, path) => readSecretFile(secret, path, warn));
  });
  if (faults.length > 0) throw new ConfigurationError(faults);
  return { environment, sources, warnings };
}

function takeSecret(
  environment: NodeJS.ProcessEnv,
  variable: SecretFileVariable,
  read: (secret: string, path: string) => string,
): ConfigurationProblem[] {
  const secret = secretNameOfFileVariable(variable);
  if (readNonEmptyEnvVariable(environment, secret) !== undefined) {
    return [{ variable, reason: `cannot be used together with ${secret}` }];
  }
  try {
    environment[secret] = read(secret, environment[variable] ?? '');
    return [];
  } catch (error) {
    return [{ variable, reason: `cannot be read: ${(error as Error).message}` }];
  }
}
