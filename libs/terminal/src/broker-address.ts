import { checkServerIdentity } from 'node:tls';
import {
  connect,
  type Authenticator,
  type NatsConnection,
  type NodeConnectionOptions,
} from '@nats-io/transport-node';
import {
  BROKER_PING_OPTIONS,
  BrokerIdentityCheck,
  describeUnusableBrokerUrl,
  openBrokerConnection,
  parseBrokerServersAndCredentials,
  requiresTls,
  splitBrokerUrls,
  type BrokerOptions,
} from '@metad/foundation';
import { writeAtLevel } from './journal.js';
import { maskUrl } from '@metad/settings/masked-url.js';
import {
  credsFileAuthenticator,
  isLoginRejection,
  nkeyFileAuthenticator,
  urlAuthenticator,
} from '@metad/settings/broker/broker-login.js';
import { brokerTlsOptions } from '@metad/settings/broker/broker-tls.js';
import { CannotConnect, UsageError } from './errors.js';

/** A running command gives up once the broker has rejected its login for this long. */
const loginRejectedMsMax = 10_000;

export interface BrokerAddress {
  readonly servers: readonly string[];
  /** Rereads the URLs from NATS_URL_FILE, so that a reconnect uses a rotated password. */
  readonly latest?: () => string;
  /** Path of the NATS credentials file. The NKey and TLS options below are also file paths. */
  readonly creds?: string;
  readonly nkey?: string;
  readonly tlsCa?: string;
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  /** True if the broker expects the TLS handshake before its greeting (`handshake_first`). */
  readonly tlsFirst?: boolean;
  /** True to accept a certificate for localhost at another address. */
  readonly acceptsLocalhostCertificate?: boolean;
  /** True if the login has only the broker role of a service. */
  readonly isService?: boolean;
  /** True if the address comes from a node's settings, so that the login is probably the node's. */
  readonly isOfNode?: boolean;
  readonly user?: string;
  readonly password?: string;
  readonly token?: string;
  /** Prefix of the reply subjects that the broker permits for this user. Defaults to `_INBOX`. */
  readonly inboxPrefix?: string;
}

/**
 * Builds a broker address from comma-separated URLs and credentials, omitting empty credentials.
 */
export function createBrokerAddress(
  urls: string,
  access: { readonly [N in keyof Omit<BrokerAddress, 'servers'>]: BrokerAddress[N] | undefined },
): BrokerAddress {
  const given = Object.entries(access).filter(([, value]) => value);
  return { servers: splitBrokerUrls(urls), ...Object.fromEntries(given) };
}

/**
 * Builds a broker address with the credentials in the environment variables NATS_CREDS, NATS_NKEY,
 * NATS_TLS_*, NATS_INBOX_PREFIX, METAD_BROKER_ROLE and METAD_NODE.
 */
export const brokerAddressFromEnv = (urls: string, env: NodeJS.ProcessEnv): BrokerAddress =>
  createBrokerAddress(urls, {
    creds: env['NATS_CREDS'],
    nkey: env['NATS_NKEY'],
    tlsCa: env['NATS_TLS_CA'],
    tlsCert: env['NATS_TLS_CERT'],
    tlsKey: env['NATS_TLS_KEY'],
    tlsFirst: readSwitch(env, 'NATS_TLS_HANDSHAKE_FIRST'),
    acceptsLocalhostCertificate: readSwitch(env, 'NATS_TLS_STRICT_HOST') === false,
    inboxPrefix: env['NATS_INBOX_PREFIX'],
    isService: isServiceRole('METAD_BROKER_ROLE', env['METAD_BROKER_ROLE']),
    isOfNode: Boolean(env['METAD_NODE']),
  });

export function isServiceRole(setting: string, role = ''): boolean {
  if (role !== '' && role !== 'service')
    throw new UsageError(`${setting} must be service or empty`);
  return role === 'service';
}

/** Returns true for `on`, false for `off`, and undefined if the variable is not set. */
export function readSwitch(env: NodeJS.ProcessEnv, variable: string): boolean | undefined {
  const value = env[variable];
  if (!value) return undefined;
  if (value !== 'on' && value !== 'off') throw new UsageError(`${variable} must be on or off`);
  return value === 'on';
}

/**
 * Connects to NATS, or throws `CannotConnect`. Once established, the connection reconnects
 * indefinitely.
 */
export async function connectBroker(address: BrokerAddress, name: string): Promise<NatsConnection> {
  const unusable = describeUnusableBrokerUrl(address.servers);
  if (unusable !== null) throw new CannotConnect(unusable);
  const { tlsCa, tlsCert, tlsKey, tlsFirst = false } = address;
  const isTlsRequired =
    requiresTls(address.servers) || tlsCa !== undefined || tlsCert !== undefined || tlsFirst;
  const { servers } = parseBrokerServersAndCredentials(address.servers);
  const warn = (message: string): void => printNote(`warning: ${message}`);
  const options: NodeConnectionOptions & BrokerOptions = {
    servers,
    identityCheck: new BrokerIdentityCheck({
      servers,
      checkName: checkServerIdentity,
      isStrict: address.acceptsLocalhostCertificate !== true,
    }),
    warnOfLibrary: warn,
    name,
    authenticator: authenticatorsOf(address, isTlsRequired),
    maxReconnectAttempts: -1,
    // Time limit for the NATS connection handshake, in case the server accepts the connection and
    // then stops responding.
    timeout: 5_000,
    reconnectTimeWait: 250,
    ...BROKER_PING_OPTIONS,
    noAsyncTraces: true,
  };
  if (isTlsRequired) {
    options.tls = brokerTlsOptions({ ca: tlsCa, cert: tlsCert, key: tlsKey }, tlsFirst);
  }
  try {
    return await openBrokerConnection(connect, options);
  } catch (error) {
    const urls = address.servers.map((url) => maskUrl(url)).join(', ');
    throw new CannotConnect(`cannot connect to ${urls}: ${textOf(error)}`);
  }
}

/**
 * Resolves with an error once reconnecting is pointless, because the broker keeps rejecting the
 * login or the connection has failed for good. Resolves with null if the connection is closed
 * normally.
 */
export async function untilConnectionFails(
  connection: NatsConnection,
): Promise<CannotConnect | null> {
  let rejectedSince: number | null = null;
  for await (const status of connection.status()) {
    if (status.type === 'reconnect') rejectedSince = null;
    if (status.type !== 'error' || !isLoginRejection(status.error)) continue;
    rejectedSince ??= performance.now();
    if (performance.now() - rejectedSince < loginRejectedMsMax) continue;
    return new CannotConnect(`the broker no longer accepts the login: ${status.error.message}`);
  }
  const error = await connection.closed();
  return error ? new CannotConnect(`the connection has closed: ${error.message}`) : null;
}

/** Returns the sources of credentials. The fields of a later one replace those of earlier ones. */
function authenticatorsOf(address: BrokerAddress, isTlsRequired: boolean): Authenticator[] {
  const { servers: urls, latest = null, creds, nkey, user, password = '', token } = address;
  const authenticators = [urlAuthenticator({ urls, latest, isTlsRequired, warn: printNote })];
  if (creds !== undefined) authenticators.push(checked(creds, credsFileAuthenticator(creds)));
  else if (nkey !== undefined) authenticators.push(checked(nkey, nkeyFileAuthenticator(nkey)));
  if (user !== undefined) authenticators.push(() => ({ user, pass: password }));
  if (token !== undefined) authenticators.push(() => ({ auth_token: token }));
  return authenticators;
}

function checked(file: string, authenticator: Authenticator): Authenticator {
  try {
    authenticator();
    return authenticator;
  } catch (error) {
    throw new CannotConnect(`cannot use the credentials in ${file}: ${textOf(error)}`);
  }
}

function printNote(message: string): void {
  writeAtLevel(process.stderr, 'warn', `${message}\n`);
}

function textOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
