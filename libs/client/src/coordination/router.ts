import { ALL_NAMESPACES, type RecordBody } from '@metad/contract';
import { isObject } from '@metad/foundation';
import {
  resolveRouteInRecord,
  resolveShardInRecord,
  type RequestToRoute,
  type ResolvedRoute,
  type ResolvedShard,
} from '@metad/kinds/shards-and-routes';
import type { CacheOpener } from '../client-roles.js';
import { copyData, extendOptions } from '../copy.js';
import type {
  CacheOptions,
  CacheStatus,
  OnChangeResult,
  RecordCache,
} from '../watch/record-cache.js';
import {
  boolean,
  checkArgument,
  checkOptions,
  checks,
  id,
  optional,
  type Check,
} from './check-options.js';

export interface RouterOptions extends Pick<
  CacheOptions<RecordBody>,
  'reader' | 'instance' | 'maxStaleMs' | 'retryDenied'
> {
  /** Called after a ready router's shard map or routing table was created, changed or removed. */
  readonly onChange?: () => OnChangeResult;
  /**
   * Receives the errors of `onChange`, and an error that ends the router unless `ready()` reports it.
   * Default: `process.emitWarning`.
   */
  readonly onError?: (error: Error) => void;
}

/**
 * Resolves an input synchronously from a local copy of one shard map or routing table. A watch keeps
 * the copy up to date. While the cluster is unreachable, the router uses the last version it saw.
 */
export interface Router<Input, Result> {
  /** Resolves when the copy is loaded. Rejects if the server rejects the watch. */
  ready(): Promise<void>;
  /**
   * Returns null if the shard map or routing table does not exist, or if no route matches. Throws
   * whenever a read of a cache with the same options would throw, as before the router is ready.
   */
  resolve(input: Input): Result | null;
  /** Reports how current the copy is. */
  standing(): CacheStatus;
  /** Closes the watch. A router without `reader` then keeps resolving from the last version it saw. */
  close(): Promise<void>;
}

/** Gives the result of the `ResolveShard` query for a key, without a request. */
export type ShardRouter = Router<string, ResolvedShard>;

/** Gives the result of the `ResolveRoute` query for an HTTP request, without contacting metad. */
export type RouteResolver = Router<RequestToRoute, ResolvedRoute>;

const isString: Check = (value) => (typeof value === 'string' ? null : 'must be a string');
const isNumber: Check = (value) => (typeof value === 'number' ? null : 'must be a number');
const isRequest: Check = (value) => (isObject(value) ? null : 'must be an object');
const isOneNamespace: Check = (value) =>
  value === ALL_NAMESPACES ? `must not be ${ALL_NAMESPACES}` : null;

export function createShardRouter(
  client: CacheOpener,
  map: string,
  options: RouterOptions,
): ShardRouter {
  checkArgument('shardRouter', 'map', map, id());
  const cache = client.cache('shard-map', cacheOptionsFor('shardRouter', client, map, options));
  return createRouter(cache, map, (record, key) => {
    checkArgument('resolve', 'key', key, isString);
    const { namespace, version, data } = record;
    return resolveShardInRecord({ namespace, version, value: data }, key);
  });
}

export function createRouteResolver(
  client: CacheOpener,
  table: string,
  options: RouterOptions,
): RouteResolver {
  checkArgument('routeResolver', 'table', table, id());
  const cacheOptions = cacheOptionsFor('routeResolver', client, table, options);
  return createRouter(client.cache('routing-table', cacheOptions), table, (record, request) => {
    checkArgument('resolve', 'request', request, isRequest);
    const { namespace, version, data } = record;
    return resolveRouteInRecord({ namespace, version, value: data }, request);
  });
}

/** Checks the options of a router, and returns the options for a cache of one record. */
function cacheOptionsFor(
  method: string,
  { namespace }: CacheOpener,
  recordId: string,
  options: RouterOptions,
): RouterOptions & { readonly filter: { readonly id: string } } {
  checkArgument(method, 'namespace', namespace, isOneNamespace);
  checkOptions(method, options, {
    onChange: optional(checks.handler),
    onError: checks.onError,
    retryDenied: optional(boolean),
    reader: optional(isString),
    instance: optional(isString),
    maxStaleMs: optional(isNumber),
  });
  // `extendOptions` binds an inherited method to its object.
  const onChange: ((...records: unknown[]) => unknown) | undefined = extendOptions(
    options,
    {},
  ).onChange;
  return extendOptions(options, {
    // The cache passes its records, which a JavaScript program can read although the type omits them.
    ...(onChange && {
      onChange: (...records: (RecordBody | null)[]) =>
        onChange(...records.map((record) => record && copyData(record))),
    }),
    filter: { id: recordId },
  });
}

function createRouter<R extends RecordBody, Input, Result>(
  cache: RecordCache<R>,
  recordId: string,
  resolveIn: (record: R, input: Input) => Result | null,
): Router<Input, Result> {
  return {
    ready: () => cache.ready(),
    standing: () => cache.standing(),
    close: () => cache.close(),
    resolve(input) {
      const record = cache.get(recordId);
      return record && copyData(resolveIn(record, input));
    },
  };
}
