/** The flags that `metad init` and `metad setup` share. `checkSetup` checks the values that they set. */
import { existsSync, statSync } from 'node:fs';
import { parseArgs, type ParseArgsConfig } from 'node:util';
import { splitBrokerUrls } from '@metad/foundation';
import { UsageError } from '@metad/terminal/errors.js';
import { BROKER_FORMS } from './broker-file.js';
import { readAuthorities, readHttpsFiles } from './certificates.js';
import {
  defaultHttpPort,
  PUBLIC_AUTHORITIES,
  SERVERS,
  type Setup,
  type SetupNode,
} from './setup.js';

export const SETTING_FLAGS_USAGE = `  --broker <urls>          the brokers, such as tls://nats-1:4222,tls://nats-2
  --broker-form <form>     the form of broker.conf: ${BROKER_FORMS.join(', ')};
                           see docs/operations/broker.md
  --strict-broker-host on|off
                           refuse a broker's certificate for localhost at
                           another address; on in a new set-up
  --database <url>         the role and database to create, such as
                           postgres://metad@db-1/metad; sslmode defaults to
                           verify-full
  --database-admin <role>  the role with which you run database.sql; it needs
                           CREATEROLE and CREATEDB
  --backup <place>         an absolute path, or s3://bucket/prefix
  --jobs-node <name>       the node whose machine runs the backups and
                           verifications, and is restored first; mount the
                           volume there before install.sh; not for Kubernetes
  --backup-max-age <time>  the age limit of backups, or none; 26h in a new set-up
  --founding-guard on|off  found no new cluster beside the tables of another;
                           on in a new set-up
  --ca <file>              the private authorities that signed the certificates
                           of the brokers, the database and the nodes, or public;
                           they replace the public authorities, and pods get all
                           private ones in one file
  --broker-ca <file>       the authorities of the brokers alone, or public
  --database-ca <file>     the same for the database
  --https-ca <file>        the same for the nodes
  --https-cert <file>      a certificate for the hosts of all nodes; without it,
  --https-key <file>       nodes under systemd serve HTTP on the loopback only`;

export const TEXT_FLAG = { type: 'string' } as const;
export const SETTING_FLAGS = {
  broker: TEXT_FLAG,
  'broker-form': TEXT_FLAG,
  'strict-broker-host': TEXT_FLAG,
  database: TEXT_FLAG,
  'database-admin': TEXT_FLAG,
  backup: TEXT_FLAG,
  'jobs-node': TEXT_FLAG,
  'backup-max-age': TEXT_FLAG,
  'founding-guard': TEXT_FLAG,
  ca: TEXT_FLAG,
  'broker-ca': TEXT_FLAG,
  'database-ca': TEXT_FLAG,
  'https-ca': TEXT_FLAG,
  'https-cert': TEXT_FLAG,
  'https-key': TEXT_FLAG,
} as const;

export type SettingFlags = { readonly [Name in keyof typeof SETTING_FLAGS]?: string | undefined };

export function parseFlags<Options extends NonNullable<ParseArgsConfig['options']>>(
  command: string,
  args: readonly string[],
  options: Options,
) {
  let parsed;
  try {
    parsed = parseArgs({ args: [...args], options, allowPositionals: true, tokens: true });
  } catch (error) {
    throw new UsageError(`${(error as Error).message.split('. ')[0]}; see ${command} --help`);
  }
  const seen = new Set<string>();
  for (const token of parsed.tokens) {
    if (token.kind !== 'option') continue;
    if (/\p{Cc}/u.test(token.value ?? ''))
      throw new UsageError(`--${token.name} must have no control characters`);
    if (seen.has(token.name)) throw new UsageError(`--${token.name} is given more than once`);
    seen.add(token.name);
  }
  return { flags: parsed.values, positionals: parsed.positionals };
}

function choose<Choice extends string>(flag: string, value: string, choices: readonly Choice[]) {
  const choice = choices.find((one) => one === value);
  if (choice !== undefined) return choice;
  throw new UsageError(`${flag} must be one of ${choices.join(', ')}`);
}

/** A file of that name prevails, because release 0.8 took every value for a path. */
const meansPublicAuthorities = (value: string): boolean =>
  value === PUBLIC_AUTHORITIES && (!existsSync(value) || statSync(value).isDirectory());

/** Changes the fields of `setup` for which a flag is given. */
export function applySettingFlags(setup: Setup, flags: SettingFlags): void {
  const { broker, database, backup, ca, 'founding-guard': guard } = flags;
  const { 'broker-form': form, 'strict-broker-host': strict, 'backup-max-age': maxAge } = flags;
  if (broker !== undefined) setup.broker = splitBrokerUrls(broker);
  if (form !== undefined) setup.brokerForm = choose('--broker-form', form, BROKER_FORMS);
  if (strict !== undefined)
    setup.strictBrokerHost = choose('--strict-broker-host', strict, ['on', 'off']) === 'on';
  if (database !== undefined) setup.database = database;
  if (backup !== undefined) setup.backup = backup;
  const { 'database-admin': databaseAdmin, 'jobs-node': jobsNode } = flags;
  if (databaseAdmin !== undefined) setup.databaseAdmin = databaseAdmin;
  if (jobsNode !== undefined) setup.jobsNode = jobsNode;
  if (maxAge !== undefined) setup.backupMaxAge = maxAge === 'none' ? null : maxAge;
  if (guard !== undefined)
    setup.foundingGuard = choose('--founding-guard', guard, ['on', 'off']) === 'on';
  if (ca !== undefined) setup.ca = meansPublicAuthorities(ca) ? null : readAuthorities('--ca', ca);
  for (const server of SERVERS) {
    const path = flags[`${server}-ca`];
    if (path === undefined) continue;
    setup[`${server}Ca`] = meansPublicAuthorities(path)
      ? PUBLIC_AUTHORITIES
      : readAuthorities(`--${server}-ca`, path);
  }
  const { 'https-cert': cert, 'https-key': key } = flags;
  if (cert !== undefined && key !== undefined) setup.secrets.https = readHttpsFiles(cert, key);
  else if (cert !== key)
    throw new UsageError('--https-cert and --https-key must be given together');
}

const NODE_ADDRESS = /^([^=]*)(?:=(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d+))?)?$/i;

/** Parses `name`, `name=host` or `name=host:port`. */
export function parseNode(entry: string): SetupNode {
  const [, name, ipv6, host = ipv6 ?? name, port = defaultHttpPort] =
    NODE_ADDRESS.exec(entry.trim()) ?? [];
  if (name === undefined || host === undefined)
    throw new UsageError(`the node "${entry}" must be name=host or name=host:port`);
  return { name, host, httpPort: Number(port), settings: {}, jobSettings: {} };
}
