import { type RoutingTableData, routingTableKindDeclaration } from '../index.js';
import { z } from 'zod';
import { singleRecordQueryRouting, buildGetQuery, createPartitionKeyGetter } from './queries.js';
import { arrayContainsFilter, equalsFilter } from './search/filters.js';
import type { KindQueries } from './kind-queries.js';
import {
  defineListQuery,
  defineRecordByKeyQuery,
  type QueryResultItem,
  type SqlRow,
} from './query-definition.js';
import { copyNonNullColumns } from './record-columns.js';
import { idSchema, nonEmptyTextSchema } from '../rules/fields.js';
import { resolveRouteInRecord } from '../shards-and-routes/index.js';

const resolveParams = z.strictObject({
  table: idSchema,
  host: z.string().max(255).optional(),
  path: z.string().max(8_192).optional(),
  headers: z.record(z.string(), z.string()).optional(),
});

const resolve = defineRecordByKeyQuery<z.infer<typeof resolveParams>, RoutingTableData>({
  name: 'ResolveRoute',
  params: resolveParams,
  ...singleRecordQueryRouting(routingTableKindDeclaration),
  answer: (record, request) => resolveRouteInRecord(record, request),
});

const listRoutes = defineListQuery({
  name: 'ListRoutes',
  params: z.strictObject({ backend: nonEmptyTextSchema.optional(), table: idSchema.optional() }),
  partitionKey: createPartitionKeyGetter(routingTableKindDeclaration),
  projection: 'route',
  dependsOn: () => ({ kind: routingTableKindDeclaration.kind }),
  from: 'route',
  columns: 'namespace, table_name, route_id, host, path_prefix, headers, targets, priority',
  order: ['namespace', 'table_name', 'route_id'],
  filters: { backend: arrayContainsFilter('backends'), table: equalsFilter('table_name') },
  toItem: routeItem,
});

function routeItem(row: SqlRow): QueryResultItem {
  const { namespace, table_name: table, route_id: routeId, targets, priority } = row;
  const match = copyNonNullColumns({}, row, [
    ['host', 'host'],
    ['pathPrefix', 'path_prefix'],
    ['headers', 'headers'],
  ]);
  return { namespace, table, routeId, match, targets, priority };
}

export const ROUTING_TABLE_QUERIES: KindQueries = {
  kind: routingTableKindDeclaration.kind,
  queries: [buildGetQuery(routingTableKindDeclaration), resolve, listRoutes],
  counted: { view: 'route', fields: { namespace: 'namespace', table: 'table_name', host: 'host' } },
};
