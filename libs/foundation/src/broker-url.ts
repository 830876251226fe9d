import { decodeUrlComponent } from './decode-url-component.js';

// The Raft core imports this library, and is type-checked without the globals of any platform.
declare const URL: { canParse(url: string): boolean };

const SCHEMES = ['nats', 'tls', 'tcp'];
const PARTS = /^(?:([a-z]+):\/\/)?(?:([^\s/]*)@)?([^\s/@]+)\/?$/;

/**
 * Returns true for a valid NATS URL, such as `nats://user:password@host:4222`. All parts but the
 * host are optional.
 */
export function isBrokerUrl(text: string): boolean {
  const [, scheme = 'nats', , host = ''] = PARTS.exec(text) ?? [];
  return SCHEMES.includes(scheme) && isHost(host);
}

const isHost = (text: string): boolean =>
  URL.canParse(`http://${text}`) || URL.canParse(`http://[${text}]`);

/**
 * Returns an error message if one of the URLs cannot lead to a broker, and otherwise null. Unlike
 * `isBrokerUrl`, it tolerates the unknown schemes and the paths that the client and metactl have
 * always ignored. The message omits the URL, which may contain a password.
 */
export function describeUnusableBrokerUrl(urls: readonly string[]): string | null {
  const at = urls.findIndex((url) => {
    const address = PARTS.exec(url)?.[3] ?? url.replace(/^[\w+-]+:\/\//, '');
    return /^wss?:\/\//i.test(url) || address.includes('://') || !isHost(address);
  });
  if (at < 0) return null;
  return `broker address ${at + 1} must be a NATS URL, such as nats://127.0.0.1:4222; separate several addresses with commas`;
}

/** Splits a comma-separated list of URLs, such as NATS_URL. */
export const splitBrokerUrls = (list: string): string[] => list.split(',').map((url) => url.trim());

/**
 * Returns true if any of the NATS server URLs starts with `tls://`. TLS is then required for all of
 * the servers, because they all receive the same credentials. The NATS client ignores the scheme of
 * a URL, so the caller must set the client's `tls` option from this result.
 */
export const requiresTls = (urls: readonly string[]): boolean =>
  urls.some((url) => /^\s*tls:\/\//i.test(url));

/**
 * Server addresses and credentials for the NATS client, which reads only the host and port from a
 * URL.
 */
export interface BrokerServersAndCredentials {
  /** The server addresses without credentials. */
  readonly servers: string[];
  readonly user?: string;
  readonly pass?: string;
  readonly token?: string;
}

/**
 * Separates NATS URLs into addresses and credentials. The first URL with `user:password@` or a
 * token supplies the credentials for all servers.
 */
export function parseBrokerServersAndCredentials(
  urls: readonly string[],
): BrokerServersAndCredentials {
  const parts = urls.map((url) => PARTS.exec(url));
  const servers = parts.map((found, at) => found?.[3] ?? urls[at] ?? '');
  const who = parts.map((found) => found?.[2] ?? '').find((text) => text !== '');
  if (who === undefined) return { servers };
  const [user = '', ...rest] = who.split(':');
  if (rest.length === 0) return { servers, token: decodeUrlComponent(user) };
  return { servers, user: decodeUrlComponent(user), pass: decodeUrlComponent(rest.join(':')) };
}
