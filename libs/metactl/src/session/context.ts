import { lstatSync } from 'node:fs';
import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { isObject } from '@metad/foundation';
import {
  createBrokerAddress,
  brokerAddressFromEnv,
  readSwitch,
  isServiceRole,
  type BrokerAddress,
} from '@metad/terminal/broker-address.js';
import { createSecretReader } from '@metad/settings/secrets.js';
import { findUnknownKeys, type FileWarning } from '@metad/settings/files/file-warning.js';
import { lineOfJsonKey, parseJsonText } from '@metad/settings/files/json-file.js';
import { FILE_BYTES_MAX, readTextFile } from '@metad/settings/files/text-file.js';
import { UsageError } from '@metad/terminal/errors.js';
import { createWarningPrinter } from '../output/file-warnings.js';
import { writeAtLevel } from '@metad/terminal/journal.js';

const defaultServer = 'nats://127.0.0.1:4222';

const BOOLEAN_KEYS = ['tls_first', 'tls_strict_host'];
const USED_KEYS = [
  ...BOOLEAN_KEYS,
  'url',
  'namespace',
  'inbox_prefix',
  'ca',
  'cert',
  'key',
  'broker_role',
  'creds',
  'nkey',
  'user',
  'password',
  'token',
];
/** With a value under one of these keys, a context does not mean the local broker. */
const BROKER_KEY = /^(urls?|servers?|nsc)$/i;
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
 * 3. The context in NATS_CONTEXT, or else the one in context.txt.
 * 4. A broker on the local machine.
 *
 * Contexts are those of the `nats` CLI, in ~/.config/nats/context. Their fields `namespace`,
 * `tls_strict_host` and `broker_role` are specific to metactl.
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
  return join(env['XDG_CONFIG_HOME'] || join(env['HOME'] || homedir(), '.config'), 'nats');
}

function selectedContext(env: NodeJS.ProcessEnv): string | null {
  if (env['NATS_CONTEXT']) return env['NATS_CONTEXT'];
  const file = join(folderOf(env), 'context.txt');
  try {
    lstatSync(file);
  } catch (error) {
    // A user without access to its home folder may have no context at all, so this is no error.
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== 'ENOENT' && code !== 'ENOTDIR') {
      writeAtLevel(
        process.stderr,
        'warn',
        `warning: cannot look for the selected NATS context (${message}), so the broker is ${defaultServer}\n`,
      );
    }
    return null;
  }
  try {
    return readTextFile(file, FILE_BYTES_MAX.context).trim() || null;
  } catch (error) {
    throw new UsageError(`${file} cannot be read: ${(error as Error).message}`);
  }
}

function readContext(name: string, env: NodeJS.ProcessEnv): ConnectionSettings {
  const isPath = isAbsolute(name) && name.endsWith('.json');
  const file = isPath ? name : join(folderOf(env), 'context', `${name}.json`);
  const { fields, switches } = parse(name, file);
  const { url = defaultServer, ca, cert, key, inbox_prefix, broker_role, namespace } = fields;
  const { creds, nkey, user, password, token } = fields;
  const login = { creds, nkey, user, password, token };
  const strictness = [readSwitch(env, 'NATS_TLS_STRICT_HOST'), switches['tls_strict_host']];
  const broker = createBrokerAddress(url, {
    ...login,
    tlsCa: ca,
    tlsCert: cert,
    tlsKey: key,
    tlsFirst: switches['tls_first'],
    acceptsLocalhostCertificate: strictness.includes(false) && !strictness.includes(true),
    inboxPrefix: inbox_prefix,
    isService: isServiceRole(`"broker_role" in ${file}`, broker_role),
  });
  return { broker, namespace };
}

interface ContextFile {
  /** The fields whose values are non-empty strings. */
  readonly fields: Readonly<Record<string, string | undefined>>;
  /** The fields whose values are booleans. */
  readonly switches: Readonly<Record<string, boolean | undefined>>;
}

function parse(name: string, file: string): ContextFile {
  try {
    const text = readTextFile(file, FILE_BYTES_MAX.context);
    const context = parseJsonText(text);
    if (!isObject(context)) throw new Error('the file must contain one JSON object');
    contextWarnings(context, text).forEach(createWarningPrinter(file));
    const strings = Object.entries(context).filter(
      (field): field is [string, string] => typeof field[1] === 'string' && field[1] !== '',
    );
    const fields = Object.fromEntries(strings);
    const namesBroker = Object.keys(context).some((key) => BROKER_KEY.test(key) && context[key]);
    if (namesBroker && fields['url'] === undefined)
      throw new Error('"url" must be a string with the URLs of the brokers, separated by commas');
    const booleans = Object.entries(context).filter(
      (field): field is [string, boolean] => typeof field[1] === 'boolean',
    );
    return { fields, switches: Object.fromEntries(booleans) };
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT')
      throw new UsageError(`unknown NATS context "${name}": ${file} does not exist`);
    throw new UsageError(`${file} is not a valid NATS context: ${(error as Error).message}`);
  }
}

function contextWarnings(context: Readonly<Record<string, unknown>>, text: string): FileWarning[] {
  const lineOf = (key: string): number => lineOfJsonKey(text, key);
  const mistyped = USED_KEYS.flatMap((key) => {
    const type = BOOLEAN_KEYS.includes(key) ? 'boolean' : 'string';
    const value = context[key] ?? '';
    if (value === '' || typeof value === type) return [];
    return [{ line: lineOf(key), reason: `"${key}" is ignored, because it is not a ${type}` }];
  });
  // The `nats` CLI also writes the keys that have no value.
  const given = Object.fromEntries(Object.entries(context).filter(([, value]) => value));
  const unknown = findUnknownKeys(given, [...USED_KEYS, ...NATS_CLI_KEYS]).map(
    ({ key, subject, hint }) => ({ line: lineOf(key), reason: `${subject} is ignored${hint}` }),
  );
  return [...unknown, ...mistyped];
}
