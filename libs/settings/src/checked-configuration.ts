import { accessSync, constants, statSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import { readTokensFile } from './tokens-file.js';
import {
  ConfigurationError,
  readConfiguration,
  parseEnvironmentVariables,
  type Configuration,
  type ConfigurationProblem,
  type EnvironmentVariable,
} from './configuration.js';
import { readPemFile } from './files/text-file.js';

/** The settings that name a file without which a node does not start. */
export const FILE_VARIABLES = [
  'NATS_CREDS',
  'NATS_NKEY',
  'NATS_TLS_CA',
  'NATS_TLS_CERT',
  'NATS_TLS_KEY',
  'METAD_BUCKET_NATS_CREDS',
  'METAD_HTTP_TOKENS_FILE',
  'METAD_HTTP_TLS_CERT',
  'METAD_HTTP_TLS_KEY',
  'METAD_HTTP_TLS_CA',
  'METAD_OIDC_DISCOVERY_TOKEN_FILE',
] as const satisfies readonly EnvironmentVariable[];

/**
 * Reads the configuration and also checks that the files it names exist, are readable and are
 * valid. Throws one ConfigurationError that lists all problems.
 */
export function readAndCheckConfiguration(environment: NodeJS.ProcessEnv): Configuration {
  const { values } = parseEnvironmentVariables(environment);
  const files = FILE_VARIABLES.flatMap((variable) => checkFile(variable, values[variable]));
  const inside = files.length > 0 ? [] : checkFileContents(values);
  const fileFaults = [...files, ...inside];
  let configuration: Configuration | null = null;
  let faults: readonly ConfigurationProblem[] = [];
  try {
    configuration = readConfiguration(environment);
  } catch (error) {
    if (!(error instanceof ConfigurationError)) throw error;
    faults = error.faults;
  }
  if (configuration === null || fileFaults.length > 0) {
    throw new ConfigurationError([...faults, ...fileFaults]);
  }
  return configuration;
}

function checkFile(
  variable: EnvironmentVariable,
  path: string | undefined,
): ConfigurationProblem[] {
  if (path === undefined) return [];
  try {
    accessSync(path, constants.R_OK);
    if (statSync(path).isFile()) return [];
    return [{ variable, reason: `${path} is not a file` }];
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const reason = code === 'ENOENT' ? 'does not exist' : `cannot be read (${code})`;
    return [{ variable, reason: `${path} ${reason}` }];
  }
}

type Files = Readonly<Partial<Record<(typeof FILE_VARIABLES)[number], string | undefined>>>;

/**
 * Validates the contents of the TLS and token files, so that a bad certificate fails at startup and
 * not at the first connection.
 */
function checkFileContents(files: Files): ConfigurationProblem[] {
  const read = (path: string | undefined): string | undefined =>
    path === undefined ? undefined : readPemFile(path);
  const faults: ConfigurationProblem[] = [];
  for (const prefix of ['NATS_TLS', 'METAD_HTTP_TLS'] as const) {
    try {
      createSecureContext({
        cert: read(files[`${prefix}_CERT`]),
        key: read(files[`${prefix}_KEY`]),
        ca: read(files[`${prefix}_CA`]),
      });
    } catch (error) {
      const variable = files[`${prefix}_CERT`] === undefined ? `${prefix}_CA` : `${prefix}_CERT`;
      faults.push({ variable, reason: `is not usable: ${(error as Error).message}` });
    }
  }
  const { METAD_HTTP_TOKENS_FILE: tokens } = files;
  if (tokens !== undefined) {
    const parsed = readTokensFile(tokens);
    for (const reason of parsed.faults) {
      faults.push({ variable: 'METAD_HTTP_TOKENS_FILE', reason: `${tokens}: ${reason}` });
    }
  }
  return faults;
}
