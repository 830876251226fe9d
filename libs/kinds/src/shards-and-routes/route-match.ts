import type { Route, RouteMatch } from '../index.js';

/**
 * Matches requests to routes. Among the routes that match, the most specific one wins:
 *
 * 1. exact host, then wildcard hosts from longest to shortest, then no host;
 * 2. longer path prefix;
 * 3. more headers;
 * 4. higher priority;
 * 5. smaller `routeId`, so that the result is always unique.
 */
export interface RequestToRoute {
  /** The request's host name. Its case and any port are ignored. */
  readonly host?: string | undefined;
  /** The request's path, without the query string. */
  readonly path?: string | undefined;
  /** The request's headers. Names are case-insensitive, and a list of values matches no route. */
  readonly headers?: Readonly<Record<string, string | readonly string[] | undefined>> | undefined;
}

/** Normalises a route match for storage and comparison: lower-case names, no trailing slash. */
export function normalizeRouteMatch({ host, pathPrefix, headers }: RouteMatch): RouteMatch {
  const lowered = headers === undefined ? [] : Object.entries(lowerNames(headers));
  return {
    ...(host === undefined ? {} : { host: host.toLowerCase() }),
    ...(pathPrefix === undefined ? {} : { pathPrefix: withoutTrailingSlash(pathPrefix) }),
    ...(lowered.length === 0 ? {} : { headers: Object.fromEntries(lowered) }),
  };
}

/** Returns the most specific route that matches a request, or null if none does. */
export function resolveRoute(routes: readonly Route[], request: RequestToRoute): Route | null {
  const host = request.host === undefined ? null : hostName(request.host);
  const headers = lowerNames(request.headers ?? {});
  let best: Route | null = null;
  for (const route of routes) {
    const { match } = route;
    const holds =
      hostMatches(match.host, host) &&
      pathMatches(match.pathPrefix, request.path ?? null) &&
      headersMatch(match.headers, headers);
    if (holds && (best === null || compareRoutes(route, best) < 0)) best = route;
  }
  return best;
}

export const totalRouteWeight = ({ targets }: Pick<Route, 'targets'>): number =>
  targets.reduce((sum, { weight }) => sum + weight, 0);

/** Orders routes by precedence. The result is negative if `left` wins. */
function compareRoutes(left: Route, right: Route): number {
  return (
    hostRank(right) - hostRank(left) ||
    lengthOf(right.match.host) - lengthOf(left.match.host) ||
    lengthOf(right.match.pathPrefix) - lengthOf(left.match.pathPrefix) ||
    headerCount(right) - headerCount(left) ||
    right.priority - left.priority ||
    (left.routeId < right.routeId ? -1 : 1)
  );
}

function hostRank({ match: { host } }: Route): number {
  if (host === undefined) return 0;
  return host.startsWith('*.') ? 1 : 2;
}

const lengthOf = (text: string | undefined): number => text?.length ?? 0;
const headerCount = ({ match }: Route): number => Object.keys(match.headers ?? {}).length;

function hostMatches(wanted: string | undefined, host: string | null): boolean {
  if (wanted === undefined) return true;
  if (host === null) return false;
  return wanted.startsWith('*.') ? host.endsWith(wanted.slice(1)) : host === wanted;
}

function pathMatches(prefix: string | undefined, path: string | null): boolean {
  if (prefix === undefined) return true;
  if (path === null) return false;
  if (prefix === '/') return path.startsWith('/');
  return path === prefix || path.startsWith(`${prefix}/`);
}

function headersMatch(
  wanted: RouteMatch['headers'],
  headers: Readonly<Record<string, unknown>>,
): boolean {
  if (wanted === undefined) return true;
  return Object.entries(wanted).every(
    ([name, value]) => Object.hasOwn(headers, name) && headers[name] === value,
  );
}

/** Normalises a host name to lower case, without a port or a trailing dot. */
const hostName = (host: string): string =>
  host.toLowerCase().replace(/:\d+$/, '').replace(/\.$/, '');

const withoutTrailingSlash = (path: string): string =>
  path.length > 1 && path.endsWith('/') ? path.slice(0, -1) : path;

const lowerNames = <Value>(headers: Readonly<Record<string, Value>>): Record<string, Value> =>
  Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
