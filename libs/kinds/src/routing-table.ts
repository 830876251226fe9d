import type { ViewColumn } from './presentation/columns.js';
import { defineKind } from './declaration.js';

/** Its routes are what matters: rules, rows and look-ups are written in code. */
export const routingTable = defineKind({
  kind: 'routing-table',
  about: 'Which backend takes which requests',
  key: ['table'],
  partitionKey: 'routing-tables/{namespace}/{table}',
  fields: {},
  commands: { PutRoute: 'rule', RemoveRoute: 'rule' },
  events: { RoutePut: 'rule', RouteRemoved: 'rule' },
  lookUps: ['ResolveRoute'],
});

/** All that is given must hold; an empty match holds for every request. */
export interface RouteMatch extends Readonly<Record<string, unknown>> {
  /** Exact name, or `*.example.org` for every name below it. Lower case. */
  readonly host?: string;
  /** Begins with `/`; compared by whole segments: `/a` holds for `/a` and `/a/b`, not `/ab`. */
  readonly pathPrefix?: string;
  /** Exact values by header name in lower case. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface RouteTarget extends Readonly<Record<string, unknown>> {
  readonly backend: string;
  /** Share of the route's requests: weight ÷ sum of weights. 0 … 10,000, not all 0. */
  readonly weight: number;
}

export interface Route extends Readonly<Record<string, unknown>> {
  readonly routeId: string;
  readonly match: RouteMatch;
  readonly targets: readonly RouteTarget[];
  /** Higher wins among routes whose matches are equally specific; 0 unless given. */
  readonly priority: number;
}

/** The routes of one table. */
export interface RoutingTableData extends Readonly<Record<string, unknown>> {
  readonly table: string;
  /** In order of `routeId` (UTF-16 code units). */
  readonly routes: readonly Route[];
}

/** What its events carry, by name. */
export interface RoutingTableEvents {
  /** The route stands in the table as given; it may have replaced one. */
  RoutePut: Route & { readonly table: string };
  /** The route is gone, and with the last one the table. */
  RouteRemoved: Readonly<Record<string, unknown>> & {
    readonly table: string;
    readonly routeId: string;
  };
}

/** The view `route`: routes of all tables, one row each. The first three tell rows apart. */
export const ROUTE_COLUMNS = [
  { name: 'namespace', type: 'text' },
  { name: 'table_name', type: 'text' },
  { name: 'route_id', type: 'text' },
  { name: 'host', type: 'text', optional: true },
  { name: 'path_prefix', type: 'text', optional: true },
  { name: 'headers', type: 'json', optional: true },
  { name: 'targets', type: 'json' },
  { name: 'backends', type: 'textArray', about: 'Backends of the targets, for searching' },
  { name: 'priority', type: 'integer', about: 'Higher wins' },
] as const satisfies readonly ViewColumn[];
