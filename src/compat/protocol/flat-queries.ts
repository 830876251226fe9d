/**
 * Makes SQL queries return flat items. Items are converted while a page is filled, so that the
 * size limit of the page counts their flat form.
 */
import type { QueryDefinition, QueryResultItem, SqlRow } from '@metad/kinds/queries';
import {
  FIRST_RELEASE_KINDS,
  firstReleaseId,
  flattenEventData,
  flattenRecord,
  OWNERSHIP_GRANTS,
  type OwnershipTtlLookup,
} from './flat-records.js';
import { adaptSqlQuery, isHistoryQuery } from './old-queries.js';

const RECORD_LISTS = new Set(['ListTenants', 'ListResources', 'ListInstances']);

/** Selects an ownership's time to live from its last grant, because the `change` view lacks it. */
const GRANTED_TTL_COLUMN = `CASE WHEN kind = 'resource' AND owned_until IS NOT NULL THEN (
    SELECT g.data ->> 'ttlMs' FROM change g
    WHERE g.kind = 'resource' AND g.namespace = history.namespace AND g.record_id = history.record_id
      AND (g.index, g.step) <= (history.valid_from_index, history.step)
      AND g.type IN ('${OWNERSHIP_GRANTS.join("', '")}')
    ORDER BY g.index DESC, g.step DESC LIMIT 1
  ) END AS ttl_ms`;

/** Returns the flat variant of a query. Queries that release 0.1 lacked are unchanged. */
export function flattenQuery(query: QueryDefinition, ttlOf: OwnershipTtlLookup): QueryDefinition {
  if (RECORD_LISTS.has(query.name)) {
    return adaptSqlQuery(query, (list) => ({
      // The view `resource` has the column `ttl_ms` and indexes for this order in the flat form.
      ...(list.name === 'ListResources' && {
        columns: `${list.columns}, ttl_ms`,
        order: ['namespace', 'resource_id', 'tenant_id'],
      }),
      toItem: (row, params) =>
        flattenRecord(list.toItem(row, params), ttlIn(row) ?? ttlOf) as QueryResultItem,
    }));
  }
  if (!isHistoryQuery(query)) return query;
  const flatten = query.name === 'GetHistory' ? flattenHistoryItem : flattenRecord;
  return adaptSqlQuery(query, (history) => ({
    columns: `${history.columns}, ${GRANTED_TTL_COLUMN}`,
    toItem: (row, params) =>
      flatten(history.toItem(row, params), ttlIn(row) ?? ttlOf) as QueryResultItem,
  }));
}

/**
 * Returns a lookup of the time to live in a row, or null if the row has none. A history row has
 * none if the history begins at a snapshot that was taken after the ownership was granted.
 */
function ttlIn({ ttl_ms: ttlMs = null }: SqlRow): OwnershipTtlLookup | null {
  return ttlMs === null ? null : () => Number(ttlMs);
}

function flattenHistoryItem(item: QueryResultItem, ttlOf: OwnershipTtlLookup): QueryResultItem {
  const { kind, id, type, data, record } = item;
  if (!FIRST_RELEASE_KINDS.has(kind)) return item;
  return {
    ...item,
    id: firstReleaseId(kind, id as string),
    key: id,
    data: flattenEventData(type, data as QueryResultItem),
    record: flattenRecord(record, ttlOf),
  };
}
