/** Reads the environment file of a node's service, which the flag `--settings` names. */
import { isAbsolute } from 'node:path';
import { parseEnvironmentFile } from './files/environment-file.js';
import { FILE_BYTES_MAX, readTextFile } from './files/text-file.js';
import { UnknownFlagError } from './command-line.js';
import { ConfigurationError, readNonEmptyEnvVariable } from './configuration.js';

/** Separates `--settings <file>` from the other flags. Throws `UnknownFlagError`. */
export function takeSettingsFlag(args: readonly string[]): {
  readonly file: string | null;
  readonly flags: readonly string[];
} {
  const flags = args.flatMap((arg) => /^(--settings)=(.*)/s.exec(arg)?.slice(1) ?? arg);
  const at = flags.indexOf('--settings');
  const file = at < 0 ? null : (flags.splice(at, 2)[1] ?? '');
  if (file === '' || file?.startsWith('--') || flags.includes('--settings'))
    throw new UnknownFlagError('--settings needs one file, such as /etc/metad/n1.env');
  return { file, flags };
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
