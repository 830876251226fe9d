/** Reads the environment file of a node's service, which the flag `--settings` names. */
import { isAbsolute } from 'node:path';
import { parseEnvironmentFile } from './files/environment-file.js';
import { FILE_BYTES_MAX, readTextFile } from './files/text-file.js';
import { UnknownFlagError } from './command-line.js';
import { ConfigurationError, readNonEmptyEnvVariable } from './configuration.js';

/** The flag `--settings <file>`, as an option of `parseCommandLine`. */
export const SETTINGS_FLAG = { settings: { type: 'string', multiple: true } } as const;

/** Returns the file that `--settings` names, or null without that flag. Throws `UnknownFlagError`. */
export function settingsFileOf([file, ...others]: readonly string[] = []): string | null {
  if (file === '' || others.length > 0)
    throw new UnknownFlagError('--settings needs one file, such as /etc/metad/n1.env');
  return file ?? null;
}

/**
 * Returns the variables of the file. They replace the environment, because a service does not inherit
 * the variables of the operator's shell. Throws `UnknownFlagError` or `ConfigurationError`.
 */
export function readServiceVariables(file: string): NodeJS.ProcessEnv {
  let variables: NodeJS.ProcessEnv;
  try {
    variables = parseEnvironmentFile(readTextFile(file, FILE_BYTES_MAX.settings));
  } catch (error) {
    throw new UnknownFlagError(`--settings ${file}: ${(error as Error).message}`);
  }
  requireAbsolutePath(file, variables, 'METAD_CONFIG_FILE');
  return variables;
}

export function requireAbsolutePath(
  file: string,
  settings: NodeJS.ProcessEnv,
  variable: string,
): void {
  const path = readNonEmptyEnvVariable(settings, variable);
  if (path === undefined || isAbsolute(path)) return;
  const reason = `in ${file} must be an absolute path, because the node's working directory is unknown`;
  throw new ConfigurationError([{ variable, reason }]);
}
