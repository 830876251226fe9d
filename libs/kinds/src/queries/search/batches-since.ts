import type { KindDeclaration } from '../../index.js';
import {
  defineListQuery,
  type BindSqlParameter,
  type QueryDefinition,
  type SqlRow,
} from '../query-definition.js';
import { databaseTimeToIsoString } from '../record-columns.js';
import {
  actorColumnOf,
  changedParamsSchema,
  desiredChangeSql,
  hasHistorySql,
  IS_OWN_CHANGE_SQL,
  type ChangedParams,
} from './changed-since.js';
import { historyScopeOf } from './history-queries.js';
import { CHANGES_WITH_ORIGINS, ORIGIN_COLUMN_NAMES, withOrigin } from './origin-columns.js';

/**
 * Builds the `BatchesSince` query, which finds the batches and transactions that changed several
 * records, including one that `ChangedSince` selects with the same parameters. Each item lists all
 * those records, each with its last change by the batch. A change of only managed fields or a reconciled status
 * does not count, and neither does one with the cause `child`.
 */
export const buildBatchesQuery = (kinds: readonly KindDeclaration[]): QueryDefinition =>
  defineListQuery<ChangedParams>({
    name: 'BatchesSince',
    params: changedParamsSchema(kinds),
    partitionKey: () => null,
    // An item includes its command's changes of every kind, so the query has no `dependsOn`.
    projection: 'history',
    from: (params, bind) => batches(kinds, params, bind),
    columns: 'namespace, command_id, command, changes',
    order: ['namespace', 'command_id'],
    filters: { kind: () => '', id: () => '', since: () => '', actor: () => '' },
    historyScope: ({ kind }) => historyScopeOf(kinds, kind, []),
    toItem: ({ namespace, command_id: commandId, command, changes }) => ({
      namespace,
      commandId,
      command,
      changes: (changes as SqlRow[]).map((one) => {
        const { kind, id, version, at } = one;
        return withOrigin({ kind, id, version, at: databaseTimeToIsoString(at) }, one);
      }),
    }),
  });

function batches(
  kinds: readonly KindDeclaration[],
  { since, kind, id, actor }: ChangedParams,
  bind: BindSqlParameter,
): string {
  const conditions = [
    `c.changed_at > ${bind(new Date(since))} AND c.command IN ('Batch', 'Transaction')`,
    IS_OWN_CHANGE_SQL,
    ...(kind === undefined ? [] : [`c.kind = ${bind(kind)}`]),
    ...(id === undefined ? [] : [`c.record_id = ${bind(id)}`]),
    ...(actor === undefined ? [] : [`${actorColumnOf(actor)} = ${bind(actor)}`]),
  ];
  return `(SELECT b.*, r.changes
    FROM (SELECT DISTINCT c.namespace, c.command_id, c.command FROM ${CHANGES_WITH_ORIGINS} c
      WHERE ${conditions.join(' AND ')}) b
    CROSS JOIN LATERAL (SELECT json_agg(one ORDER BY one.kind, one.id) AS changes FROM (
        SELECT DISTINCT ON (c.kind, c.record_id) c.kind, c.record_id AS id, c.version,
          c.changed_at AS at, ${ORIGIN_COLUMN_NAMES.join(', ')}
        FROM ${CHANGES_WITH_ORIGINS} c WHERE c.command_id = b.command_id AND c.namespace = b.namespace
          AND ${IS_OWN_CHANGE_SQL} AND ${hasHistorySql(kinds, bind)} AND ${desiredChangeSql(kinds, bind)}
        ORDER BY c.kind, c.record_id, c.index DESC, c.step DESC
      ) one HAVING count(*) > 1) r
  ) batches`;
}
