import type { Route, RoutingTableData, Shard, ShardMapData } from '../index.js';
import { resolveShard } from './resolve-shard.js';
import { resolveRoute, type RequestToRoute } from './route-match.js';

interface VersionedRecord<Data> {
  readonly namespace: string;
  readonly version: number;
  readonly value: Data;
}

/** The shard that contains a key, and the version of the shard map in which it was found. */
export interface ResolvedShard extends Shard {
  readonly namespace: string;
  readonly map: string;
  readonly keyspace: ShardMapData['keyspace'];
  readonly mapVersion: number;
}

/** The route that matches a request, and the version of the routing table in which it was found. */
export interface ResolvedRoute extends Route {
  readonly namespace: string;
  readonly table: string;
  readonly tableVersion: number;
}

/** Computes the result of the `ResolveShard` query from a shard map record. */
export function resolveShardInRecord(
  { namespace, version, value }: VersionedRecord<ShardMapData>,
  key: string,
): ResolvedShard {
  const { map, keyspace } = value;
  return { namespace, map, keyspace, mapVersion: version, ...resolveShard(value, key) };
}

/** Computes the result of the `ResolveRoute` query, which is null if no route matches. */
export function resolveRouteInRecord(
  { namespace, version, value }: VersionedRecord<RoutingTableData>,
  request: RequestToRoute,
): ResolvedRoute | null {
  const route = resolveRoute(value.routes, request);
  return route && { namespace, table: value.table, tableVersion: version, ...route };
}
