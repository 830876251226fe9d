import { existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { NAME_PATTERN } from '@metad/contract';
import { isObject } from '@metad/foundation';
import {
  createBrokerAddress,
  brokerAddressFromEnv,
  type BrokerAddress,
} from '../../broker-address.js';
import { createSecretReader } from '../../../config/secrets.js';
import { unknownKeyWarnings, type FileWarning } from '../../../files/file-warning.js';
import { lineOfJsonKey, parseJsonText } from '../../../files/json-file.js';
import { FILE_BYTES_MAX, readTextFile } from '../../../files/text-file.js';
import { UsageError } from '../../errors.js';
import { createWarningPrinter } from '../output/file-warnings.js';

const defaultServer = 'nats://127.0.0.1:4222';

const USED_KEYS = [
  'url',
  'namespace',
  'inbox_prefix',
  'ca',
  'cert',
  'key',
  'tls_first',
  'creds',
  'nkey',
  'user',
  'password',
  'token',
];
/** Keys of the `nats` CLI that cannot affect metactl. */
const NATS_CLI_KEYS = [
  'name',
  'description',
  'color_scheme',
  'jetstream_domain',
  'jetstream_api_prefix',
  'jetstream_event_prefix',
];

interface ConnectionSettings {
  readonly broker: BrokerAddress;
  /** Default namespace, from METAD_NAMESPACE or else from the NATS context. */
  readonly namespace?: string | undefined;
}

/**
 * Resolves the broker address and default namespace. The first of these sources that is set is
 * used:
 *
 * 1. The `--context` flag.
 * 2. NATS_URL or NATS_URL_FILE, with NATS_CREDS, NATS_NKEY, NATS_TLS_* and NATS_INBOX_PREFIX.
 * 3. The selected context.
 * 4. A broker on the local machine.
 *
 * Contexts are those of the `nats` CLI, in ~/.config/nats/context. Their `namespace` field is
 * specific to metactl.
 */
export function resolveConnectionSettings(
  context: string | undefined,
  env: NodeJS.ProcessEnv,
): ConnectionSettings {
  const latest = urlFileReader(env);
  const url = latest?.() ?? env['NATS_URL'] ?? '';
  const name = context ?? (url === '' ? selectedContext(env) : null);
  const said = name === null ? null : readContext(name, env);
  const broker = said?.broker ?? brokerAddressFromEnv(url === '' ? defaultServer : url, env);
  const rotation = said === null && latest !== null && { latest };
  return {
    broker: { ...broker, ...rotation },
    namespace: env['METAD_NAMESPACE'] || said?.namespace,
  };
}

/** Returns a function that reads NATS_URL_FILE, or null if the URL does not come from a file. */
function urlFileReader(env: NodeJS.ProcessEnv): (() => string) | null {
  const { NATS_URL: url = '', NATS_URL_FILE: file = '' } = env;
  if (url !== '' || file === '') return null;
  try {
    return createSecretReader(file);
  } catch (error) {
    throw new UsageError(`NATS_URL_FILE cannot be read: ${(error as Error).message}`);
  }
}

function folderOf(env: NodeJS.ProcessEnv): string {
  return join(env['XDG_CONFIG_HOME'] ?? join(homedir(), '.config'), 'nats');
}

function selectedContext(env: NodeJS.ProcessEnv): string | null {
  const file = join(folderOf(env), 'context.txt');
  if (!existsSync(file)) return null;
  try {
    const name = readTextFile(file, FILE_BYTES_MAX.context).trim();
    return NAME_PATTERN.test(name) ? name : null;
  } catch (error) {
    throw new UsageError(`${file} cannot be read: ${(error as Error).message}`);
  }
}

function readContext(name: string, env: NodeJS.ProcessEnv): ConnectionSettings {
  const file = join(folderOf(env), 'context', `${name}.json`);
  if (!existsSync(file))
    throw new UsageError(`unknown NATS context "${name}": ${file} does not exist`);
  const { fields, tlsFirst } = parse(file);
  const { url = defaultServer, ca, cert, key, inbox_prefix, namespace } = fields;
  const { creds, nkey, user, password, token } = fields;
  const tls = { tlsCa: ca, tlsCert: cert, tlsKey: key, tlsFirst };
  const login = { creds, nkey, user, password, token };
  return {
    broker: createBrokerAddress(url, { ...login, ...tls, inboxPrefix: inbox_prefix }),
    namespace,
  };
}

interface ContextFile {
  /** The fields whose values are non-empty strings. */
  readonly fields: Readonly<Record<string, string | undefined>>;
  readonly tlsFirst: boolean;
}

function parse(file: string): ContextFile {
  try {
    const text = readTextFile(file, FILE_BYTES_MAX.context);
    const context = parseJsonText(text);
    if (!isObject(context)) throw new Error('the file must contain one JSON object');
    contextWarnings(context, text).forEach(createWarningPrinter(file));
    const strings = Object.entries(context).filter(
      (field): field is [string, string] => typeof field[1] === 'string' && field[1] !== '',
    );
    return { fields: Object.fromEntries(strings), tlsFirst: context['tls_first'] === true };
  } catch (error) {
    throw new UsageError(`${file} is not a valid NATS context: ${(error as Error).message}`);
  }
}

function contextWarnings(context: Readonly<Record<string, unknown>>, text: string): FileWarning[] {
  const lineOf = (key: string): number => lineOfJsonKey(text, key);
  const mistyped = USED_KEYS.flatMap((key) => {
    const type = key === 'tls_first' ? 'boolean' : 'string';
    const value = context[key] ?? '';
    if (value === '' || typeof value === type) return [];
    return [{ line: lineOf(key), reason: `"${key}" is ignored, because it is not a ${type}` }];
  });
  // The `nats` CLI also writes the keys that have no value.
  const given = Object.fromEntries(Object.entries(context).filter(([, value]) => value));
  return [...unknownKeyWarnings(given, [...USED_KEYS, ...NATS_CLI_KEYS], lineOf), ...mistyped];
}
