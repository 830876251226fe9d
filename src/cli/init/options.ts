/** Reads and checks the arguments of `metad init`. */
import { isAbsolute, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { INVALID_NAME_MESSAGE, NAME_PATTERN } from '@metad/contract';
import { isBrokerUrl, splitBrokerUrls } from '@metad/foundation';
import { UsageError } from '../errors.js';
import { readAuthorities, readHttpsFiles } from './certificates.js';
import { parseDatabaseUrl } from './database.js';
import { HTTP_SERVICE } from './kubernetes-files.js';
import type { NodeAddress, SetupOptions } from './setup.js';

export const INIT_USAGE = `metad init <folder> --nodes … --namespace … --broker … --database … --backup …

Writes the settings, secrets and supporting files of a new cluster into a new
or empty folder. It contacts no server. See docs/operations/production.md.

  --nodes <nodes>          name=host or name=host:port for each node, separated
                           by commas, or a number of nodes for --kubernetes
  --namespace <name>       the namespace of the application's records
  --broker <urls>          the brokers, such as tls://nats-1:4222,tls://nats-2
  --database <url>         the role and database to create, such as
                           postgres://metad@db-1/metad; sslmode defaults to
                           verify-full
  --backup <place>         an absolute path, or s3://bucket/prefix
  --client-account <name>  put the application into this NATS account, apart
                           from the nodes
  --ca <file>              the private authorities that signed the certificates
                           of the brokers, the database and the nodes
  --https-cert <file>      a certificate for the hosts of all nodes; without it,
  --https-key <file>       nodes under systemd serve HTTP on the loopback only
  --kubernetes             write the chart's values and the Secrets instead of
                           the files for systemd
  --root <directory>       a prefix for /etc, /opt and /var on the nodes
`;

const nodesMax = 15;
const defaultHttpPort = 8_080;
/** A node serves its probes and metrics this far above its HTTP port. */
export const probePortOffset = 1_000;
const NODE_ADDRESS = /^([^=]*)(?:=(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d+))?)?$/i;

const text = { type: 'string' } as const;
const FLAGS = {
  nodes: text,
  namespace: text,
  broker: text,
  database: text,
  backup: text,
  'client-account': text,
  ca: text,
  'https-cert': text,
  'https-key': text,
  kubernetes: { type: 'boolean' },
  root: text,
} as const;
const REQUIRED = ['nodes', 'namespace', 'broker', 'database', 'backup'] as const;

/** Throws `UsageError`. */
export function parseSetupOptions(args: readonly string[]): SetupOptions {
  const { folder, flags } = parseFlags(args);
  const target = flags.kubernetes ? 'kubernetes' : 'systemd';
  if (flags.kubernetes && !/^\d{1,4}$/.test(flags.nodes))
    throw new UsageError(
      'with --kubernetes, --nodes must be a number, because the chart names the nodes',
    );
  if (flags.kubernetes && flags.root !== undefined)
    throw new UsageError('--root cannot be used with --kubernetes');
  const nodes = parseNodes(flags.nodes);
  const account = flags['client-account'];
  const certifiedHosts = target === 'systemd' ? nodes.map(({ host }) => host) : [HTTP_SERVICE];
  return {
    folder: resolve(folder),
    target,
    nodes,
    namespace: checkName('--namespace', flags.namespace),
    brokerUrls: parseBrokerUrls(flags.broker),
    database: parseDatabaseUrl(flags.database),
    backupPlace: checkBackupPlace(flags.backup),
    clientAccount: account === undefined ? null : checkName('--client-account', account),
    ca: flags.ca === undefined ? null : readAuthorities(flags.ca),
    https: readHttpsFiles(flags['https-cert'], flags['https-key'], certifiedHosts),
    root: parseRoot(flags.root ?? '/'),
  };
}

function parseFlags(args: readonly string[]) {
  let parsed;
  try {
    parsed = parseArgs({ args: [...args], options: FLAGS, allowPositionals: true, tokens: true });
  } catch (error) {
    throw new UsageError(`${(error as Error).message.split('. ')[0]}; see metad init --help`);
  }
  const { values, positionals, tokens } = parsed;
  const given = tokens.filter((token) => token.kind === 'option');
  for (const { name, value = '' } of given) {
    if (/\p{Cc}/u.test(value)) throw new UsageError(`--${name} must have no control characters`);
    if (given.filter((other) => other.name === name).length > 1)
      throw new UsageError(`--${name} is given more than once`);
  }
  const [folder = '', ...others] = positionals;
  if (folder === '' || others.length > 0)
    throw new UsageError('name exactly one folder; see metad init --help');
  const missing = REQUIRED.filter((name) => !values[name]).map((name) => `--${name}`);
  if (missing.length > 0)
    throw new UsageError(`missing: ${missing.join(', ')}; see metad init --help`);
  return { folder, flags: values as typeof values & Record<(typeof REQUIRED)[number], string> };
}

function checkName(subject: string, name: string): string {
  if (!NAME_PATTERN.test(name)) throw new UsageError(`${subject} ${INVALID_NAME_MESSAGE}`);
  // Names such as `_all` and `_any` are reserved, and programs would take `-a` for a flag.
  if (/^[_-]/.test(name)) throw new UsageError(`${subject} must begin with a letter or digit`);
  return name;
}

function parseNodes(list: string): NodeAddress[] {
  const entries = /^\d{1,4}$/.test(list)
    ? Array.from({ length: Number(list) }, (_, at) => `n${at + 1}`)
    : list.split(',');
  if (entries.length === 0 || entries.length > nodesMax)
    throw new UsageError(`--nodes must give 1 to ${nodesMax} nodes`);
  const nodes = entries.map((entry) => parseNode(entry.trim()));
  const keys = nodes.flatMap(({ name, host, httpPort }) => [
    `the name ${name}`,
    `port ${httpPort} of ${host}`,
  ]);
  const repeated = keys.find((key, at) => keys.indexOf(key) !== at);
  if (repeated !== undefined) throw new UsageError(`--nodes uses ${repeated} twice`);
  return nodes;
}

function parseNode(entry: string): NodeAddress {
  const [, name, ipv6, host = ipv6 ?? name, port = defaultHttpPort] =
    NODE_ADDRESS.exec(entry) ?? [];
  const httpPort = Number(port);
  const portMax = 65_535 - probePortOffset;
  if (name === undefined || host === undefined || httpPort < 1 || httpPort > portMax)
    throw new UsageError(
      `"${entry}" in --nodes must be name=host or name=host:port, with a port up to ${portMax}`,
    );
  return { name: checkName(`the name "${name}" in --nodes`, name), host, httpPort };
}

function parseBrokerUrls(list: string): string[] {
  if (list.includes('@'))
    throw new UsageError('--broker must have no credentials, because metad init generates them');
  const urls = splitBrokerUrls(list);
  if (urls.every((url) => isBrokerUrl(url) && /^(tls|nats):\/\/[\w.:[\]-]+$/.test(url)))
    return urls;
  throw new UsageError('--broker must be URLs such as tls://nats-1:4222, separated by commas');
}

function checkBackupPlace(place: string): string {
  if (isAbsolute(place) || /^s3:\/\/[^/]/.test(place)) return place;
  throw new UsageError('--backup must be an absolute path, or s3://bucket/prefix');
}

/** Some settings of a systemd unit cannot quote a path, so the root has only plain characters. */
function parseRoot(root: string): string {
  if (/^\/[\w./-]*$/.test(root)) return root.replace(/\/+$/, '');
  throw new UsageError('--root must be an absolute path of letters, digits and . _ - /');
}
