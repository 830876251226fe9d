/** Reads the settings of the node for which `metad restore` or `metad migrate` creates a directory. */
import { basename, dirname, resolve } from 'node:path';
import { findUnprivilegedOwner, type FileOwner } from '../restore/file-owner.js';
import { UnknownFlagError } from '@metad/settings/command-line.js';
import {
  ConfigurationError,
  environmentSchema,
  readNodeIdentityAndDataDirectory,
  readNonEmptyEnvVariable,
  type NodeIdentityAndDataDirectory,
} from '@metad/settings/configuration.js';
import { SECRET_FILE_VARIABLES } from '@metad/settings/secrets.js';
import { readServiceVariables, requireAbsolutePath } from '@metad/settings/service-settings.js';
import { mergeSettingsFromAllSources } from '@metad/settings/sources.js';
import { misspeltVariables } from '@metad/settings/unknown-variables.js';

interface TargetNode extends NodeIdentityAndDataDirectory {
  readonly environment: NodeJS.ProcessEnv;
  readonly owner?: FileOwner | undefined;
}

/**
 * `explicit` has the settings that were given as flags. The `file` of `--settings` replaces the
 * environment. Throws `UnknownFlagError` or `ConfigurationError`.
 */
export function readTargetNode(
  explicit: Readonly<Record<string, string>>,
  file: string | null,
  process: NodeJS.ProcessEnv,
): TargetNode {
  const environment =
    file === null
      ? mergeSettingsFromAllSources(explicit, process).environment
      : overrideSettings(file, readServiceSettings(file), explicit);
  const node = readNodeIdentityAndDataDirectory(environment);
  const { dataDir } = node;
  const owned = file === null ? [] : [dataDir, dirname(resolve(dataDir)), file];
  const owner = findUnprivilegedOwner(owned);
  return { ...node, environment, owner };
}

function readServiceSettings(file: string): NodeJS.ProcessEnv {
  const variables = readServiceVariables(file);
  const misspelt = misspeltVariables(variables, Object.keys(environmentSchema.shape));
  if (misspelt.length > 0) throw new ConfigurationError(misspelt);
  // A restore needs none of these secrets, and their files may exist only while the service runs.
  for (const variable of SECRET_FILE_VARIABLES) variables[variable] = '';
  return mergeSettingsFromAllSources({}, variables).environment;
}

/** Applies the flags. No default may replace the directory, because the service may set another. */
function overrideSettings(
  file: string,
  settings: NodeJS.ProcessEnv,
  explicit: NodeJS.ProcessEnv,
): NodeJS.ProcessEnv {
  const merged = { ...settings, ...explicit };
  const missing = ['METAD_NODE', 'METAD_DATA_DIR'].filter(
    (variable) => readNonEmptyEnvVariable(merged, variable) === undefined,
  );
  if (missing.length > 0) {
    const instance = basename(file, '.env');
    const node = readNonEmptyEnvVariable(merged, 'METAD_NODE') ?? instance;
    const directory =
      readNonEmptyEnvVariable(merged, 'METAD_DATA_DIR') ?? `/var/lib/metad/${instance}`;
    throw new UnknownFlagError(
      `${file} does not set ${missing.join(' or ')}; if the supplied systemd unit starts the node, add --node ${node} --data-dir ${directory}`,
    );
  }
  if (explicit['METAD_DATA_DIR'] !== undefined) return merged;
  requireAbsolutePath(file, settings, 'METAD_DATA_DIR');
  for (const variable of ['METAD_NODE', 'METAD_CLUSTER']) {
    const own = readNonEmptyEnvVariable(settings, variable);
    if (own === undefined || own === merged[variable]) continue;
    throw new UnknownFlagError(
      `the data directory in ${file} is for ${variable}=${own}, not ${merged[variable]}: use other settings, or add --data-dir`,
    );
  }
  return merged;
}
