/**
 * Earlier releases read an unquoted setting such as `01` or `1e3` as a number, and used `1` or
 * `1000`. This module keeps that reading where a running installation depends on it.
 */
import { readDirectoryIdentityFile, realFileSystem } from '@metad/raft';
import { parseDocument } from 'yaml';
import {
  ConfigurationError,
  defaultDataDirectory,
  readNonEmptyEnvVariable,
  type ConfigurationProblem,
  type EnvironmentVariable,
} from './configuration.js';

export type LegacyValues = Partial<Record<EnvironmentVariable, string>>;

/** Returns the settings that earlier releases read differently, with the values that they used. */
export function findLegacyValues(text: string, written: Record<string, string>): LegacyValues {
  const document = parseDocument(text, { uniqueKeys: false });
  const values: Record<string, string> = {};
  for (const [variable, given] of Object.entries(written)) {
    const value = document.get(variable);
    if (typeof value === 'number' && String(value) !== given) values[variable] = String(value);
  }
  return values;
}

/**
 * Changes `environment` to use the legacy values that are still needed, and returns a warning for
 * each name among them. `legacy` must not contain overridden settings. Throws ConfigurationError for a
 * node secret: its numeric value may be far weaker than its digits, and the digits would not match the
 * secret of the nodes that still use that value.
 */
export function keepLegacyValues(
  environment: NodeJS.ProcessEnv,
  legacy: LegacyValues,
): ConfigurationProblem[] {
  if (Object.keys(legacy).length === 0) return [];
  if (legacy.METAD_NODE_SECRET !== undefined) {
    const reason =
      'is an unquoted number in the settings file; put it in quotes. If a cluster has been running with this file, ' +
      'its nodes use the numeric value, so stop all of them before you start any with the quoted secret';
    throw new ConfigurationError([{ variable: 'METAD_NODE_SECRET', reason }]);
  }
  const warnings: ConfigurationProblem[] = [];
  for (const variable of stampedVariables(environment, legacy)) {
    const value = legacy[variable];
    if (value === undefined) continue;
    warnings.push({
      variable,
      reason: `is written as ${environment[variable]}, but the existing data directory was created with ${value}, which remains in use; write "${value}" in the settings file`,
    });
    environment[variable] = value;
  }
  // A size such as 2e9 is meant as a number.
  if (legacy.METAD_MEMORY_MAX !== undefined)
    environment['METAD_MEMORY_MAX'] = legacy.METAD_MEMORY_MAX;
  return warnings;
}

/** Returns the variables whose legacy values identify an existing data directory. */
function stampedVariables(
  environment: NodeJS.ProcessEnv,
  legacy: LegacyValues,
): EnvironmentVariable[] {
  const current = readStamp(environment);
  const stamp = current ?? readStamp({ ...environment, ...legacy });
  if (stamp === null) return [];
  const isLegacyNode = stamp.node === legacy.METAD_NODE;
  // The directory may belong to another node on the same machine.
  if (!isLegacyNode && stamp.node !== environment['METAD_NODE']) return [];
  const variables: EnvironmentVariable[] = [];
  if (isLegacyNode) variables.push('METAD_NODE');
  if (stamp.node === legacy.METAD_MEMBERS) variables.push('METAD_MEMBERS');
  if (stamp.cluster === legacy.METAD_CLUSTER) variables.push('METAD_CLUSTER');
  if (current === null) variables.push('METAD_DATA_DIR');
  return variables;
}

function readStamp(environment: NodeJS.ProcessEnv): { node: string; cluster: string } | null {
  const directory =
    readNonEmptyEnvVariable(environment, 'METAD_DATA_DIR') ??
    defaultDataDirectory(environment['METAD_NODE'] ?? '');
  try {
    return readDirectoryIdentityFile(realFileSystem, directory).stamp;
  } catch {
    // The node reports an unreadable directory when it opens it.
    return null;
  }
}
