import {
  ROUTING_TABLE_ROUTE_COLUMNS,
  type RoutingTableData,
  routingTableKindDeclaration,
} from '../index.js';
import { EventsHandler } from '@nestjs/cqrs';
import type { StoredRecord } from '@metad/eventsourcing';
import { canonicalJson } from '@metad/foundation';
import {
  Projection,
  RecordProjection,
  type Row,
  type ProjectionTableDefinition,
} from '@metad/projection';
import { eventClassesForKind } from './event-classes.js';
import { attachHistorySqlToColumns } from '../queries/record-columns.js';

/**
 * SQL expressions for history queries, by column of the `route` view. Each extracts the column's
 * value from a past version of a routing table, stored in the `change` table (alias `c`).
 */
const PAST: Readonly<Record<string, string>> = {
  table_name: `c.record ->> 'table'`,
  route_id: 'r."routeId"',
  host: `r.match ->> 'host'`,
  path_prefix: `r.match ->> 'pathPrefix'`,
  headers: `(r.match -> 'headers')::jsonb`,
  targets: 'r.targets',
  backends: `ARRAY(SELECT t.value ->> 'backend'
        FROM jsonb_array_elements(r.targets) WITH ORDINALITY t(value, place)
        GROUP BY 1 ORDER BY min(t.place))`,
  priority: 'r.priority',
};

const ROUTE_TABLE: ProjectionTableDefinition = {
  name: 'route',
  about: 'Routes of all routing tables',
  keyColumns: 3,
  filters: ['backends'],
  writes: 'upsert',
  columns: attachHistorySqlToColumns(ROUTING_TABLE_ROUTE_COLUMNS, PAST),
  recordsOf: {
    kind: routingTableKindDeclaration.kind,
    join: `CROSS JOIN json_to_recordset(c.record -> 'routes')
      AS r("routeId" text, match json, targets jsonb, priority integer)`,
  },
};

/** Projects the routes of all routing tables into one SQL table, with one row per route. */
@Projection({ name: 'route', tables: [ROUTE_TABLE] })
@EventsHandler(...eventClassesForKind(routingTableKindDeclaration))
export class RouteProjection extends RecordProjection<RoutingTableData> {
  readonly kind = routingTableKindDeclaration.kind;
  protected readonly table = ROUTE_TABLE;

  protected rows({ namespace, value }: StoredRecord<RoutingTableData>): readonly Row[] {
    return value.routes.map(({ routeId, match, targets, priority }) => {
      const { host = null, pathPrefix = null, headers } = match;
      const backends = [...new Set(targets.map((target) => target.backend))];
      return [
        namespace,
        value.table,
        routeId,
        host,
        pathPrefix,
        headers ? canonicalJson(headers) : null,
        canonicalJson(targets),
        canonicalJson(backends),
        priority,
      ];
    });
  }
}
