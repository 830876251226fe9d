import { DEFAULT_GATHERED_NAMESPACES } from '@metad/contract';
import { parseCommandLine, UnknownFlagError } from '@metad/settings/command-line.js';
import {
  ConfigurationError,
  defaultDatabaseSchema,
  defaultDataDirectory,
  environmentSchema,
  parseEnvironmentVariables,
  readNonEmptyEnvVariable,
  type ConfigurationProblem,
  type EnvironmentVariable,
} from '@metad/settings/configuration.js';
import { readAndCheckConfiguration } from '@metad/settings/checked-configuration.js';
import { maskSecretsInSetting } from '@metad/settings/masking.js';
import {
  mergeSettingsFromAllSources,
  type MergedSettings,
  type SettingSource,
} from '@metad/settings/sources.js';
import {
  readServiceVariables,
  SETTINGS_FLAG,
  settingsFileOf,
} from '@metad/settings/service-settings.js';
import { readKeyFile } from '@metad/settings/field-key-file.js';

export interface MaskedSetting {
  readonly variable: EnvironmentVariable;
  /** The setting's value with secrets masked, or null if it is not set and has no default. */
  readonly value: string | null;
  readonly source: SettingSource;
}

/** Returns the value and source of every setting that a node would use. */
export function effectiveSettings({ environment, sources }: MergedSettings): MaskedSetting[] {
  return (Object.keys(environmentSchema.shape) as EnvironmentVariable[]).map((variable) => {
    const source = sources.get(variable) ?? 'default';
    const value =
      source === 'default' ? null : (readNonEmptyEnvVariable(environment, variable) ?? null);
    if (value !== null) return { variable, value: maskSecretsInSetting(variable, value), source };
    return { variable, value: derivedDefault(variable, environment), source: 'default' };
  });
}

/** Returns a variable's default, including defaults that depend on another variable. */
function derivedDefault(
  variable: EnvironmentVariable,
  environment: NodeJS.ProcessEnv,
): string | null {
  // The schema has no such default, because a node compares only a given value with its cluster's layout.
  if (variable === 'METAD_GATHERED_NAMESPACES') return DEFAULT_GATHERED_NAMESPACES;
  const node = readNonEmptyEnvVariable(environment, 'METAD_NODE');
  if (node !== undefined) {
    if (variable === 'METAD_MEMBERS') return node;
    if (variable === 'METAD_DATA_DIR') return defaultDataDirectory(node);
    if (variable === 'DATABASE_SCHEMA') {
      const { METAD_TABLES: tables = 'shared' } = parseEnvironmentVariables(environment).values;
      return defaultDatabaseSchema(tables, node);
    }
  }
  return defaultSettingValue(variable);
}

/** Returns a variable's default from the schema as a string, or null if it has none. */
export function defaultSettingValue(variable: EnvironmentVariable): string | null {
  const parsed = environmentSchema.shape[variable].safeParse(undefined);
  if (!parsed.success || parsed.data === undefined) return null;
  return String(parsed.data);
}

/** Returns true if a node cannot start without this variable. */
export const isRequiredEnvironmentVariable = (variable: EnvironmentVariable): boolean =>
  !environmentSchema.shape[variable].safeParse(undefined).success;

/** Formats the settings as a table with one line for each. */
function settingsTable(settings: readonly MaskedSetting[]): string {
  const rows = settings.map(({ variable, value, source }) => {
    const absent = isRequiredEnvironmentVariable(variable) ? '(missing)' : '(not set)';
    return [variable, value ?? absent, source];
  });
  const lines = [['SETTING', 'VALUE', 'SOURCE'], ...rows];
  const widths = [0, 1].map((at) => Math.max(...lines.map((line) => line[at]?.length ?? 0)));
  return lines
    .map(([name = '', value = '', source = '']) =>
      [name.padEnd(widths[0] ?? 0), value.padEnd(widths[1] ?? 0), source].join('  '),
    )
    .join('\n');
}

const PRINT_FLAGS = { ...SETTINGS_FLAG, output: { type: 'string', default: 'table' } } as const;

/**
 * Implements `metad config print [--output json] [--settings <file>] [flags…]`. Returns the effective
 * settings as text, the warnings about their files, and the configuration errors, which the caller
 * prints before exiting with code 1. Throws `UnknownFlagError` or `ConfigurationError`.
 */
export function formatConfiguration(
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
): {
  readonly out: string;
  readonly faults: readonly ConfigurationProblem[];
  readonly warnings: readonly ConfigurationProblem[];
} {
  const { settings: fromFlags, flags } = parseCommandLine(args, PRINT_FLAGS);
  const { output } = flags;
  if (output !== 'table' && output !== 'json') {
    throw new UnknownFlagError('--output must be table or json');
  }
  const file = settingsFileOf(flags.settings);
  const variables = file === null ? environment : readServiceVariables(file);
  const gathered = mergeSettingsFromAllSources(fromFlags, variables);
  const settings = effectiveSettings(gathered);
  const out = output === 'json' ? JSON.stringify(settings, null, 2) : settingsTable(settings);
  const warnings = [...gathered.warnings, ...keyFileWarnings(gathered.environment)];
  return { out, faults: configurationProblems(gathered.environment), warnings };
}

/** A key file that cannot be used is only a warning, because it does not keep a node from starting. */
function keyFileWarnings(environment: NodeJS.ProcessEnv): ConfigurationProblem[] {
  const variable = 'METAD_FIELD_KEYS_FILE';
  const file = readNonEmptyEnvVariable(environment, variable);
  try {
    if (file !== undefined) readKeyFile(file);
    return [];
  } catch (error) {
    return [{ variable, reason: `cannot be used: ${(error as Error).message}` }];
  }
}

function configurationProblems(environment: NodeJS.ProcessEnv): readonly ConfigurationProblem[] {
  try {
    readAndCheckConfiguration(environment);
    return [];
  } catch (error) {
    if (error instanceof ConfigurationError) return error.faults;
    throw error;
  }
}
