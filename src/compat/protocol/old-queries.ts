/** Query parameters of release 0.1: the resource field `kind`, and short resource ids. */
import { ALL_NAMESPACES } from '@metad/contract';
import { isObject } from '@metad/foundation';
import type {
  BindSqlParameter,
  ListQuery,
  QueryDefinition,
  SingleRowSqlQuery,
} from '@metad/kinds/queries';
import { renameKindToType } from './old-commands.js';

type Data = Readonly<Record<string, unknown>>;
export type SqlQuery = ListQuery | SingleRowSqlQuery;

/** Returns a query's parameters with the resource field `kind` named `type`. */
export function toCurrentParams(query: unknown, params: Data): unknown {
  if (query === 'ListResources') return renameKindToType(params);
  const countsKinds =
    query === 'CountBy' && params['kind'] === 'resource' && params['field'] === 'kind';
  return countsKinds ? { ...params, field: 'type' } : params;
}

/** Returns true for a record id of one part, such as `db-1`, as opposed to `acme/db-1`. */
export const isShortId = (id: unknown): id is string =>
  typeof id === 'string' && id !== '' && !id.includes('/');

export const isHistoryQuery = ({ name }: QueryDefinition): boolean =>
  name === 'GetHistory' || name === 'GetAsOf';

/** Applies `adapt` to the SQL query that a definition runs. Other definitions are unchanged. */
export function adaptSqlQuery(
  query: QueryDefinition,
  adapt: (query: SqlQuery) => Partial<Omit<SqlQuery, 'mode'>>,
): QueryDefinition {
  if (query.mode === 'list' || query.mode === 'row') return { ...query, ...adapt(query) };
  if (query.mode !== 'chosen') return query;
  return {
    ...query,
    choose(params, namespace) {
      const chosen = query.choose(params, namespace);
      return { ...chosen, ...adapt(chosen) };
    },
  };
}

/** Makes a history query with a short resource id read the resources of that id in all tenants. */
export function withShortResourceId(
  query: QueryDefinition,
  namespace: string,
  params: unknown,
): QueryDefinition {
  if (!isHistoryQuery(query) || !isObject(params)) return query;
  if (params['kind'] !== 'resource' || !isShortId(params['id'])) return query;
  return adaptSqlQuery(query, ({ mode, order, filters }) => ({
    partitionKey: () => null,
    dependsOn: () => ({ kind: 'resource' }),
    filters: {
      ...(filters as object),
      id: (id: string, bind: BindSqlParameter) =>
        `record_id = ANY (ARRAY(${selectPossibleKeys(namespace, id, bind)}))`,
    } as never,
    // The resources may be in several partitions, whose log indexes cannot be compared.
    order: mode === 'row' ? ['valid_from DESC', ...order] : order,
  }));
}

/**
 * Returns a SELECT of the key `<tenant>/<id>` for every tenant that has had a resource. The index
 * of the history cannot find a key by its end, so the statement skips through the index with one
 * probe per tenant. `0` is the character after `/`, so `<tenant>0` follows all keys of a tenant.
 */
function selectPossibleKeys(namespace: string, id: string, bind: BindSqlParameter): string {
  const scope = namespace === ALL_NAMESPACES ? '' : `AND c.namespace = ${bind(namespace)}`;
  const resources = `SELECT c.namespace, split_part(c.record_id, '/', 1) AS tenant
    FROM change c WHERE c.kind = 'resource' ${scope}`;
  const first = 'ORDER BY c.namespace, c.record_id LIMIT 1';
  const isLater =
    scope === ''
      ? "(c.namespace, c.record_id) >= (t.namespace, t.tenant || '0')"
      : "c.record_id >= t.tenant || '0'";
  return `WITH RECURSIVE t AS (
      (${resources} ${first})
      UNION ALL
      SELECT later.* FROM t, LATERAL (${resources} AND ${isLater} ${first}) later
    ) SELECT tenant || '/' || ${bind(id)}::text FROM t`;
}
