/**
 * Interprets the parts of a libpq connection URL that node-postgres does not support or treats
 * differently: lists of hosts, the TLS parameters and `target_session_attrs`. A security parameter that
 * cannot be honoured is rejected. All other parts of the URL are passed to node-postgres unchanged.
 */
import { readFileSync } from 'node:fs';
import { unescape } from 'node:querystring';
import type { ConnectionOptions, SecureVersion } from 'node:tls';
import { IGNORED_PARAMETERS } from './ignored-parameters.js';
import { DatabaseMisconfiguredError } from './sql-database.js';

/** One way to connect: one host of the URL, with or without TLS. */
export interface ConnectionTarget {
  /** The host and port for messages. It contains no credentials. */
  readonly address: string;
  readonly config: { readonly connectionString: string; readonly ssl: false | ConnectionOptions };
  /** True for the second attempt on a host, which `sslmode=allow` and `sslmode=prefer` make. */
  readonly isFallback: boolean;
  /** Explains a rejected certificate, if the target verifies more than its `sslmode` says. */
  readonly certificateAdvice?: string;
}

/** For each `sslmode`, whether the first and the second attempt on a host use TLS. */
const TLS_ATTEMPTS: ReadonlyMap<string, readonly boolean[]> = new Map([
  ['disable', [false]],
  ['allow', [false, true]],
  ['prefer', [true, false]],
  ['require', [true]],
  ['verify-ca', [true]],
  ['verify-full', [true]],
  // `no-verify` is an `sslmode` of node-postgres that libpq does not have.
  ['no-verify', [true]],
]);

/** The `sslmode` for values of node-postgres's `ssl` parameter. Any other means `verify-full`. */
const SSL_PARAMETER_MODES: ReadonlyMap<string, string> = new Map([
  ['0', 'disable'],
  ['false', 'disable'],
  ['no-verify', 'no-verify'],
]);

/** The values of `target_session_attrs` that permit a writable server, which metad always needs. */
const WRITABLE_SESSION_ATTRS = ['any', 'read-write', 'primary', 'prefer-standby'];

const CHANNEL_BINDING_MODES = ['disable', 'prefer', 'require'];
const CHANNEL_BINDING_ADVICE =
  "channel_binding=require is treated as sslmode=verify-full, so name the server's authority with sslrootcert, and use a host name that the certificate has";

const TLS_VERSIONS: readonly SecureVersion[] = ['TLSv1', 'TLSv1.1', 'TLSv1.2', 'TLSv1.3'];

const URL_PARTS = /^([a-z]+:\/\/(?:[^/?#]*@)?)([^/?#]*)([^?#]*)(?:\?([^#]*))?/;
/** Matches the URL parameters that this module interprets and hides from node-postgres. */
const INTERPRETED_PARAMETER = /^(host|port|ssl|sslmode|sslcert|sslkey|sslrootcert|uselibpqcompat)=/;

/**
 * Returns the connection attempts that a URL describes, in order. Throws `DatabaseMisconfiguredError` if
 * the URL is invalid or a certificate file cannot be read.
 */
export function parseConnectionTargets(
  url: string,
  environment: NodeJS.ProcessEnv = process.env,
): readonly ConnectionTarget[] {
  const [, prefix, authority = '', path = '', query = ''] = URL_PARTS.exec(url) ?? [];
  if (prefix === undefined) throw invalidUrl('it must begin with postgres:// or postgresql://');
  const parameters = parametersOf(query);
  const attrs = parameters.get('target_session_attrs') ?? 'any';
  if (!WRITABLE_SESSION_ATTRS.includes(attrs)) {
    throw invalidUrl(
      `metad needs a writable server, so target_session_attrs must be one of ${WRITABLE_SESSION_ATTRS.join(', ')}`,
    );
  }
  rejectIgnoredParameters(parameters, environment);
  // node-postgres takes the database only from the path, whereas libpq prefers `dbname`.
  if (parameters.has('dbname') && `/${parameters.get('dbname')}` !== unescape(path)) {
    throw invalidUrl(
      "metad cannot honour dbname; remove it, because only the URL's path names the database",
    );
  }
  const hosts = hostsOf(authority, parameters);
  const requestedMode = sslModeOf(parameters, environment);
  if (!TLS_ATTEMPTS.has(requestedMode)) {
    throw invalidUrl(`sslmode must be one of ${[...TLS_ATTEMPTS.keys()].join(', ')}`);
  }
  // node-postgres cannot insist on channel binding, so the certificate must authenticate the server.
  const isBound = requiresChannelBinding(parameters, environment);
  if (isBound && (requestedMode === 'disable' || hosts.some(({ host }) => isSocket(host)))) {
    throw invalidUrl(
      'channel_binding=require needs TLS; remove it, or use TCP without sslmode=disable',
    );
  }
  const mode = isBound ? 'verify-full' : requestedMode;
  const attempts = TLS_ATTEMPTS.get(mode) ?? [];
  const tls = attempts.includes(true) && tlsOptionsOf(mode, parameters, environment);
  const others = query.split('&').filter((one) => one !== '' && !INTERPRETED_PARAMETER.test(one));
  return hosts.flatMap(({ host, port }) => {
    // The host goes into a parameter, where names, IPv6 addresses and directories are all valid.
    const location = [`host=${host.replace(/[%&#+]/g, encodeURIComponent)}`, `port=${port}`];
    const connectionString = `${prefix}${path || '/'}?${[...others, ...location].join('&')}`;
    const name = host.includes(':') ? `[${host}]` : host || 'the default host';
    return (isSocket(host) ? [false] : attempts).map((usesTls, attempt) => ({
      address: port === '' ? name : `${name}:${port}`,
      config: { connectionString, ssl: usesTls && tls },
      isFallback: attempt > 0,
      ...(mode !== requestedMode && { certificateAdvice: CHANNEL_BINDING_ADVICE }),
    }));
  });
}

/**
 * Returns a warning if the URL asks for TLS with an `sslmode` that verifies less here, as in libpq,
 * than in node-postgres. Returns null for an invalid URL, which is reported when it is used.
 */
export function tlsVerificationWarning(url: string, environment: NodeJS.ProcessEnv): string | null {
  const parameters = parametersOf(URL_PARTS.exec(url)?.[4] ?? '');
  const mode = sslModeOf(parameters, environment);
  const isDefault = ['allow', 'prefer'].includes(mode) && !parameters.has('sslmode');
  if (isDefault || mode === 'no-verify' || parameters.get('uselibpqcompat') === 'true') return null;
  try {
    const tls = parseConnectionTargets(url, environment).find(({ config }) => config.ssl)?.config
      .ssl;
    if (!tls || (tls.rejectUnauthorized !== false && !tls.checkServerIdentity)) return null;
    const unverified = tls.checkServerIdentity ? 'host name' : 'certificate';
    const setting = parameters.has('sslmode') ? 'sslmode' : 'PGSSLMODE';
    return `is used with ${setting}=${mode}, which does not verify the server's ${unverified}; set sslmode=verify-full, or add uselibpqcompat=true to accept this`;
  } catch (error) {
    if (error instanceof DatabaseMisconfiguredError) return null;
    throw error;
  }
}

const parametersOf = (query: string): ReadonlyMap<string, string> =>
  new Map([...new URLSearchParams(query)].filter(([, value]) => value !== ''));

const variableOf = (parameter: string): string =>
  `PG${parameter.replaceAll('_', '').toUpperCase()}`;

/** Returns a parameter of the URL or, as libpq does, the value of its environment variable. */
const settingOf = (
  name: string,
  parameters: ReadonlyMap<string, string>,
  environment: NodeJS.ProcessEnv,
): string | undefined => parameters.get(name) ?? (environment[variableOf(name)] || undefined);

function rejectIgnoredParameters(
  parameters: ReadonlyMap<string, string>,
  environment: NodeJS.ProcessEnv,
): void {
  for (const [name, { harmlessValues = [], remedy }] of Object.entries(IGNORED_PARAMETERS)) {
    // `PGSERVICE` usually names the default server of a person's psql, which the URL replaces.
    const value = settingOf(name, parameters, name === 'service' ? {} : environment);
    if (value === undefined || harmlessValues.includes(value)) continue;
    throw invalidUrl(
      `metad cannot honour ${parameters.has(name) ? name : variableOf(name)}; ${remedy}`,
    );
  }
}

function requiresChannelBinding(
  parameters: ReadonlyMap<string, string>,
  environment: NodeJS.ProcessEnv,
): boolean {
  const mode = settingOf('channel_binding', parameters, environment) ?? 'prefer';
  if (CHANNEL_BINDING_MODES.includes(mode)) return mode === 'require';
  throw invalidUrl(`channel_binding must be one of ${CHANNEL_BINDING_MODES.join(', ')}`);
}

/** PostgreSQL does not offer TLS on Unix-domain sockets. */
const isSocket = (host: string): boolean => host.startsWith('/');

/** Returns the URL's hosts with their ports. An empty string stands for the driver's default. */
function hostsOf(
  authority: string,
  parameters: ReadonlyMap<string, string>,
): readonly { readonly host: string; readonly port: string }[] {
  const listed = authority.split(',').map((entry) => {
    const [, ipv6, name = '', port = ''] = /^(?:\[(.*)\]|([^:]*))(?::(.*))?$/.exec(entry) ?? [];
    return { host: decodeHost(ipv6 ?? name), port };
  });
  const hosts = parameters.get('host')?.split(',') ?? listed.map(({ host }) => host);
  const ports = parameters.get('port')?.split(',') ?? listed.map(({ port }) => port);
  if (ports.length !== 1 && ports.length !== hosts.length) {
    throw invalidUrl(`it has ${ports.length} ports for ${hosts.length} hosts`);
  }
  if (ports.some((port) => !/^\d*$/.test(port) || Number(port) > 65_535)) {
    throw invalidUrl('a port must be a number up to 65535');
  }
  return hosts.map((host, index) => ({ host, port: ports[index] ?? ports[0] ?? '' }));
}

function decodeHost(host: string): string {
  try {
    return decodeURIComponent(host);
  } catch {
    throw invalidUrl('a host contains invalid percent-encoding');
  }
}

function sslModeOf(
  parameters: ReadonlyMap<string, string>,
  environment: NodeJS.ProcessEnv,
): string {
  const mode = parameters.get('sslmode') ?? defaultSslModeOf(parameters, environment);
  // With the system's authorities, libpq never falls back to a plain connection.
  const usesSystemRoots = settingOf('sslrootcert', parameters, environment) === 'system';
  return usesSystemRoots && ['allow', 'prefer'].includes(mode) ? 'verify-full' : mode;
}

/**
 * A URL without `sslmode` gets full verification if it has any TLS parameter, as in node-postgres, and
 * otherwise `prefer`, as in libpq.
 */
function defaultSslModeOf(
  parameters: ReadonlyMap<string, string>,
  environment: NodeJS.ProcessEnv,
): string {
  if (['sslrootcert', 'sslcert', 'sslkey'].some((name) => parameters.has(name))) {
    return 'verify-full';
  }
  const ssl = parameters.get('ssl');
  if (ssl !== undefined) return SSL_PARAMETER_MODES.get(ssl) ?? 'verify-full';
  if (parameters.get('sslnegotiation') === 'direct') return 'verify-full';
  return environment['PGSSLMODE'] || 'prefer';
}

function tlsOptionsOf(
  mode: string,
  parameters: ReadonlyMap<string, string>,
  environment: NodeJS.ProcessEnv,
): ConnectionOptions {
  const setting = (name: string): string | undefined => settingOf(name, parameters, environment);
  const versionOf = (name: string): SecureVersion | undefined => {
    const given = setting(name)?.toLowerCase();
    const version = TLS_VERSIONS.find((one) => one.toLowerCase() === given);
    if (given === undefined || version !== undefined) return version;
    throw invalidUrl(`${name} must be one of ${TLS_VERSIONS.join(', ')}`);
  };
  const read = (name: string): string | undefined => {
    const path = setting(name);
    try {
      return path === undefined ? undefined : readFileSync(path, 'utf8');
    } catch (error) {
      throw invalidUrl(`the file of ${name} cannot be read: ${(error as Error).message}`);
    }
  };
  const usesSystemRoots = setting('sslrootcert') === 'system';
  const ca = usesSystemRoots ? undefined : read('sslrootcert');
  const sendsCertificate = setting('sslcertmode') !== 'disable';
  const options = {
    ca,
    cert: sendsCertificate ? read('sslcert') : undefined,
    key: sendsCertificate ? read('sslkey') : undefined,
    minVersion: versionOf('ssl_min_protocol_version'),
    maxVersion: versionOf('ssl_max_protocol_version'),
    crl: read('sslcrl'),
    passphrase: parameters.get('sslpassword'),
  };
  if (mode === 'no-verify') return { ...options, rejectUnauthorized: false };
  if (mode === 'verify-full' || usesSystemRoots) return options;
  // As in libpq, a root certificate makes every mode verify the chain, but not the host name.
  if (ca !== undefined) return { ...options, checkServerIdentity: () => undefined };
  // Anyone can get a certificate from a public authority, so `verify-ca` without its own root
  // certificate also checks the host name.
  return mode === 'verify-ca' ? options : { ...options, rejectUnauthorized: false };
}

const invalidUrl = (reason: string): DatabaseMisconfiguredError =>
  new DatabaseMisconfiguredError(`the database URL cannot be used: ${reason}`);
