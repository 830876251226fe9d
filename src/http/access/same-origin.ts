import type { IncomingHttpHeaders } from 'node:http';
import { isIPv6 } from 'node:net';

const LOOPBACK_NAMES = ['localhost', '127.0.0.1', '[::1]'];
const hostHeader = /^(\[[0-9a-f:.]+\]|[a-z0-9_.-]{1,253})(:\d{1,5})?$/i;

/**
 * Protects against cross-site request forgery by checking the `Sec-Fetch-Site` and `Origin`
 * headers. Returns the reason for rejecting the request if a page from another site appears to have
 * sent it, and null otherwise. Web pages cannot forge these headers. Clients other than browsers do
 * not send them and pass the check.
 */
export function checkSameOrigin(method: string, headers: IncomingHttpHeaders): string | null {
  const site = headers['sec-fetch-site'];
  const changes = method !== 'GET' && method !== 'HEAD';
  const isNavigation = headers['sec-fetch-mode'] === 'navigate' && !changes;
  if (site !== undefined && site !== 'same-origin' && site !== 'none' && !isNavigation) {
    return 'the Sec-Fetch-Site header shows that a page of another site sent the request';
  }
  const { origin, host } = headers;
  if (origin === undefined || !changes) return null;
  return hostOf(origin) === host?.toLowerCase()
    ? null
    : 'the Origin header does not match the address of this node';
}

/**
 * Protects against DNS rebinding. Returns the reason if the `Host` header is not a name of this
 * node, and null otherwise. Without this check, a page whose domain an attacker points at 127.0.0.1
 * would count as same-origin.
 */
export function checkHostHeader(
  headers: IncomingHttpHeaders,
  names: readonly string[],
): string | null {
  const [, name = ''] = hostHeader.exec(headers.host ?? '') ?? [];
  const known = [...LOOPBACK_NAMES, ...names];
  if (known.includes(name) || known.map(normalizeHost).includes(normalizeHost(name))) return null;
  return 'the Host header is not a name of this node; add the name to METAD_HTTP_HOSTS to allow it';
}

/** An IPv6 address has many spellings, with and without brackets. */
function normalizeHost(host: string): string {
  const address = host.replace(/^\[(.*)\]$/, '$1');
  return (isIPv6(address) ? hostOf(`http://[${address}]`) : null) ?? host.toLowerCase();
}

function hostOf(origin: string): string | null {
  try {
    return new URL(origin).host;
  } catch {
    // The origin is not a URL. For example, sandboxed pages and local files send `Origin: null`.
    return null;
  }
}
