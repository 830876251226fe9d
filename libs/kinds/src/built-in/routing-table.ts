import type { ViewColumn } from '../presentation/columns.js';
import { defineKind } from '../declaration.js';

/**
 * Declares the `routing-table` kind, whose records map requests to backends. Its commands and
 * queries are written by hand instead of being generated from this declaration.
 */
export const routingTableKindDeclaration = defineKind({
  kind: 'routing-table',
  about: 'Which backend takes which requests',
  key: ['table'],
  partitionKey: 'routing-tables/{namespace}/{table}',
  fields: {},
  commands: { PutRoute: 'rule', RemoveRoute: 'rule' },
  events: { RoutePut: 'rule', RouteRemoved: 'rule' },
  lookUps: ['ResolveRoute'],
});

/**
 * Conditions that a request must all meet to match a route. An empty match accepts every request.
 */
export interface RouteMatch extends Readonly<Record<string, unknown>> {
  /** Exact host name in lower case, or `*.example.org` for all of its subdomains. */
  readonly host?: string;
  /** Path prefix, matched by whole segments: `/a` matches `/a` and `/a/b`, but not `/ab`. */
  readonly pathPrefix?: string;
  /** Exact header values that a request must have, keyed by lower-case header name. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface RouteTarget extends Readonly<Record<string, unknown>> {
  readonly backend: string;
  /**
   * Relative share of the route's requests that go to this backend, from 0 to 10,000. At least one
   * target of a route must have a weight above 0.
   */
  readonly weight: number;
}

export interface Route extends Readonly<Record<string, unknown>> {
  readonly routeId: string;
  readonly match: RouteMatch;
  readonly targets: readonly RouteTarget[];
  /** Tie-breaker between equally specific routes, where the higher value wins. Defaults to 0. */
  readonly priority: number;
}

/** Data of a routing table record: the table's name and its routes. */
export interface RoutingTableData extends Readonly<Record<string, unknown>> {
  readonly table: string;
  /** The table's routes, sorted by `routeId` in UTF-16 code unit order. */
  readonly routes: readonly Route[];
}

/** Maps the name of each routing table event to the type of its data. */
export interface RoutingTableEvents {
  /** A route was added to the table, or replaced the route with the same id. */
  RoutePut: Route & { readonly table: string };
  /** A route was removed. Removing the last route also removes the table. */
  RouteRemoved: Readonly<Record<string, unknown>> & {
    readonly table: string;
    readonly routeId: string;
  };
}

/** Columns of the `route` view, which has one row per route. The first three form the key. */
export const ROUTING_TABLE_ROUTE_COLUMNS = [
  { name: 'namespace', type: 'text' },
  { name: 'table_name', type: 'text' },
  { name: 'route_id', type: 'text' },
  { name: 'host', type: 'text', optional: true },
  { name: 'path_prefix', type: 'text', optional: true },
  { name: 'headers', type: 'json', optional: true },
  { name: 'targets', type: 'json' },
  {
    name: 'backends',
    type: 'textArray',
    about: 'Backends that the route sends requests to, copied from "targets" for searching',
  },
  {
    name: 'priority',
    type: 'integer',
    about: 'Among equally specific routes, the highest priority wins',
  },
] as const satisfies readonly ViewColumn[];
