import { hasReservedIdentityPrefix } from '@metad/contract';
import type { JsonRecordData } from '@metad/eventsourcing';
import { z } from 'zod';
import {
  lockKindDeclaration,
  managedFieldNames,
  secretFieldNames,
  type KindDeclaration,
} from '../../index.js';
import { uncertainDefaultsOf } from '../../rules/computed-fields/past-record.js';
import { nonEmptyTextSchema } from '../../rules/fields.js';
import {
  defineListQuery,
  type BindSqlParameter,
  type QueryDefinition,
  type QueryResultItem,
  type SqlRow,
} from '../query-definition.js';
import { databaseTimeToIsoString } from '../record-columns.js';
import { equalsFilter } from './filters.js';
import {
  recordKindSqlCondition,
  kindParamSchema,
  createRecordPartitionKeyGetter,
  HISTORY_START_EVENT_TYPE,
  historyRowToRecord,
  historyScopeOf,
} from './history-queries.js';
import { CHANGES_WITH_ORIGINS, ORIGIN_COLUMN_NAMES, withOrigin } from './origin-columns.js';
import { IS_REWRITE_SQL } from '../../rules/kind-changes/rewrites.js';
import { IS_RESEALING_SQL } from '../../rules/secrets/resealing.js';

export interface ChangedParams {
  readonly since: string;
  readonly kind?: string | undefined;
  readonly id?: string | undefined;
  readonly actor?: string | undefined;
}

export const changedParamsSchema = (kinds: readonly KindDeclaration[]): z.ZodType<ChangedParams> =>
  z
    .strictObject({
      since: z.iso.datetime({ offset: true, error: 'must be an ISO 8601 time' }),
      kind: kindParamSchema(kinds).optional(),
      id: nonEmptyTextSchema.optional(),
      actor: nonEmptyTextSchema.optional(),
    })
    .refine(({ kind, id }) => id === undefined || kind !== undefined, {
      path: ['kind'],
      error: 'is required with id',
    });

/**
 * Builds the `ChangedSince` query, which finds the records that changed after a given time. For
 * each record, the query returns its state before the first of those changes and its current state.
 * The query omits locks, because `metactl undo` reverts the records that it returns. It
 * also omits the kinds without history, whose old rows are outdated. A change with the cause `child` does not
 * count as a change of its record.
 *
 * The `actor` parameter restricts the query to changes made by one user or service. The result
 * field `other` then reports the latest change that someone else made to the record afterwards.
 * `other` ignores the rewrites of a kind change, and changes that only restored the record's original
 * value. With `actor`, a change of only managed fields or a reconciled status counts neither as that
 * actor's nor as someone else's, and neither does a resealing. A change of only secrets counts as `other`
 * only if an undo would revive or delete the record, because an existing record keeps its secrets.
 */
export const buildChangedRecordsQuery = (kinds: readonly KindDeclaration[]): QueryDefinition =>
  defineListQuery<ChangedParams>({
    name: 'ChangedSince',
    params: changedParamsSchema(kinds),
    partitionKey: (namespace, { kind, id }) =>
      kind === undefined || id === undefined
        ? null
        : createRecordPartitionKeyGetter(kinds)(namespace, { kind, id }),
    projection: 'history',
    dependsOn: ({ kind, id }) => ({ kind, id }),
    from: (params, bind) => changedRecords(kinds, params, bind),
    columns: 'namespace, kind, record_id, first, before, now, other',
    order: ['namespace', 'kind', 'record_id'],
    filters: {
      kind: recordKindSqlCondition,
      id: equalsFilter('record_id'),
      since: () => '',
      actor: () => '',
    },
    historyScope: ({ kind, since }) => ({
      ...historyScopeOf(kinds, kind, []),
      moments: [{ partition: null, at: Date.parse(since) }],
    }),
    toItem: (row) => changedItem(kinds, row),
  });

/** The columns to select from the `change` table, which holds the history of record changes. */
const CHANGE = `c.kind, c.namespace, c.record_id, c.index, c.step, c.type, c.version, c.owner,
  c.fence, c.owned_until, c.expires_at, c.created_at, c.changed_at AS valid_from, c.record,
  c.actor, c.proved_by`;
const CHANGE_AND_ORIGIN = [CHANGE, ...ORIGIN_COLUMN_NAMES].join(', c.');
const SAME = 'c.kind = r.kind AND c.namespace = r.namespace AND c.record_id = r.record_id';
const FIRST = '(first.index, first.step)';

/**
 * Returns a function that builds the SQL for the desired state in a history row, as text. The state
 * is null from the beginning of a deletion, so the end of the deletion is no further change.
 */
function desiredStateSql(
  kinds: readonly KindDeclaration[],
  ignoredFieldsOf: (kind: KindDeclaration) => readonly string[],
  bind: BindSqlParameter,
): (row: string) => string {
  const ignored = kinds
    .map((kind) => [kind.kind, ignoredFieldsOf(kind)] as const)
    .filter(([, names]) => names.length > 0);
  if (ignored.length === 0) return (row) => `${row}.record::text`;
  const ignoredByKind = `${bind(JSON.stringify(Object.fromEntries(ignored)))}::text::jsonb`;
  return (row) => {
    const [names, record] = [`(${ignoredByKind} -> ${row}.kind)`, `${row}.record::jsonb`];
    return `(CASE WHEN ${names} IS NULL THEN ${row}.record::text
      WHEN ${names} ? 'deletingAt' AND ${record} ? 'deletingAt' THEN NULL
      ELSE (${record} - ARRAY(SELECT jsonb_array_elements_text(${names})))::text END)`;
  };
}

/** Returns a function that builds the SQL for the sealed texts in a history row. */
function secretsSql(
  kinds: readonly KindDeclaration[],
  bind: BindSqlParameter,
): (row: string) => string {
  const secrets = kinds
    .map((kind) => [kind.kind, secretFieldNames(kind)] as const)
    .filter(([, names]) => names.length > 0);
  if (secrets.length === 0) return () => 'NULL::text[]';
  const namesByKind = `${bind(JSON.stringify(Object.fromEntries(secrets)))}::text::jsonb`;
  return (row) => `ARRAY(SELECT ${row}.record::jsonb ->> name
    FROM jsonb_array_elements_text(${namesByKind} -> r.kind) name)`;
}

const managedAndStatusFieldsOf = (kind: KindDeclaration): string[] => [
  ...managedFieldNames(kind),
  ...(kind.reconciled ? ['status'] : []),
];

const managedKindsOf = (kinds: readonly KindDeclaration[]): KindDeclaration[] =>
  kinds.filter((kind) => managedFieldNames(kind).length > 0);

/** Returns a condition that is false if the row `c` changes only managed fields or a status. */
export function desiredChangeSql(
  kinds: readonly KindDeclaration[],
  bind: BindSqlParameter,
): string {
  const managed = managedKindsOf(kinds);
  if (managed.length === 0) return 'true';
  const stateOf = desiredStateSql(managed, managedAndStatusFieldsOf, bind);
  return `(c.kind <> ALL (${bind(managed.map(({ kind }) => kind))}::text[]) OR (
      SELECT p.record::text IS DISTINCT FROM c.record::text
        AND ${stateOf('p')} IS NOT DISTINCT FROM ${stateOf('c')}
      FROM change p WHERE p.kind = c.kind AND p.namespace = c.namespace
        AND p.record_id = c.record_id AND (p.index, p.step) < (c.index, c.step)
      ORDER BY p.index DESC, p.step DESC LIMIT 1) IS NOT TRUE)`;
}

/** Returns a condition that is false if the row `c` is of a lock or of a kind without history. */
export function hasHistorySql(kinds: readonly KindDeclaration[], bind: BindSqlParameter): string {
  const omitted = [lockKindDeclaration, ...kinds.filter(({ history }) => history === false)];
  return `c.kind <> ALL (${bind(omitted.map(({ kind }) => kind))}::text[])`;
}

/** A condition that is false if the row `c` of `CHANGES_WITH_ORIGINS` only reports the edit of a child. */
export const IS_OWN_CHANGE_SQL = `c.cause IS DISTINCT FROM 'child'`;

export const actorColumnOf = (actor: string): string =>
  hasReservedIdentityPrefix(actor) ? 'c.proved_by' : 'c.actor';

function changedRecords(
  kinds: readonly KindDeclaration[],
  { since, actor }: ChangedParams,
  bind: BindSqlParameter,
): string {
  const by = actor === undefined ? null : bind(actor);
  const name = actorColumnOf(actor ?? '');
  const stateOf = desiredStateSql(
    by ? kinds : [],
    (kind) => [...managedAndStatusFieldsOf(kind), ...secretFieldNames(kind)],
    bind,
  );
  const secretsOf = secretsSql(by ? kinds : [], bind);
  const byActor = by
    ? ` AND ${name} = ${by} AND NOT ${IS_RESEALING_SQL} AND ${desiredChangeSql(kinds, bind)}`
    : '';
  const isMeant = `c.changed_at > ${bind(new Date(since))} AND ${IS_OWN_CHANGE_SQL}${byActor}`;
  const newest = 'ORDER BY c.index DESC, c.step DESC LIMIT 1';
  const differsFromBefore = (of: typeof stateOf): string =>
    `${of('c')} IS DISTINCT FROM ${of('before')}`;
  const changesState = `${stateOf('c')} IS DISTINCT FROM c.previous AND ${differsFromBefore(stateOf)}`;
  const changesAnyField = `c.record IS NOT NULL
    AND (${stateOf('c')} IS DISTINCT FROM c.previous OR ${secretsOf('c')} IS DISTINCT FROM c.previous_secrets)
    AND (${differsFromBefore(stateOf)} OR c.has_new_secrets AND ${differsFromBefore(secretsOf)})`;
  const revivesOrDeletes = `(${stateOf('before')} IS NULL) <> (${stateOf('now')} IS NULL)`;
  const withPrevious = `SELECT ${CHANGE_AND_ORIGIN}, ${IS_REWRITE_SQL} OR ${IS_RESEALING_SQL} AS keeps_values,
      lag(${stateOf('c')}) OVER (ORDER BY c.index, c.step) AS previous,
      lag(${secretsOf('c')}, 1, ${secretsOf('before')}) OVER (ORDER BY c.index, c.step) AS previous_secrets
    FROM ${CHANGES_WITH_ORIGINS} c WHERE ${SAME} AND (c.index, c.step) >= ${FIRST}`;
  // Sealed texts also differ after a resealing, so they count only once another write has changed them.
  const others = `SELECT * FROM (
      SELECT *, bool_or(NOT c.keeps_values AND ${secretsOf('c')} IS DISTINCT FROM c.previous_secrets)
        OVER (ORDER BY c.index, c.step) AS has_new_secrets
      FROM (${withPrevious}) c
    ) c
    WHERE (c.index, c.step) > ${FIRST} AND ${name} IS DISTINCT FROM ${by} AND NOT c.keeps_values
      AND (${changesState} OR ${revivesOrDeletes} AND ${changesAnyField}) ${newest}`;
  return `(SELECT r.namespace, r.kind, r.record_id, row_to_json(first) AS first,
      row_to_json(before) AS before, row_to_json(now) AS now, row_to_json(other) AS other
    FROM (SELECT DISTINCT c.namespace, c.kind, c.record_id FROM ${CHANGES_WITH_ORIGINS} c
      WHERE ${isMeant} AND ${hasHistorySql(kinds, bind)}) r
    CROSS JOIN LATERAL (SELECT ${CHANGE} FROM ${CHANGES_WITH_ORIGINS} c WHERE ${SAME} AND ${isMeant}
      ORDER BY c.index, c.step LIMIT 1) first
    LEFT JOIN LATERAL (SELECT ${CHANGE} FROM change c
      WHERE ${SAME} AND (c.index, c.step) < ${FIRST} ${newest}) before ON true
    CROSS JOIN LATERAL (SELECT ${CHANGE_AND_ORIGIN} FROM ${CHANGES_WITH_ORIGINS} c
      WHERE ${SAME} ${newest}) now
    LEFT JOIN LATERAL (${by ? others : 'SELECT'}) other ON ${by ? 'true' : 'false'}
  ) changed`;
}

function changedItem(kinds: readonly KindDeclaration[], row: SqlRow): QueryResultItem {
  const { namespace, kind, record_id: id } = row;
  const [first, before, now, other] = ['first', 'before', 'now', 'other'].map(
    (name) => row[name] as SqlRow | null,
  );
  const declaration = kinds.find((one) => one.kind === kind);
  const stored = before?.['record'] as JsonRecordData | null | undefined;
  const uncertainDefaults = declaration && stored ? uncertainDefaultsOf(declaration, stored) : [];
  return {
    kind,
    namespace,
    id,
    before: before ? historyRowToRecord(kinds, before) : null,
    ...(uncertainDefaults.length > 0 && { uncertainDefaults }),
    ...(!before && first?.['type'] === HISTORY_START_EVENT_TYPE && { isUnknown: true }),
    now: historyRowToRecord(kinds, now as SqlRow),
    last: changeSummary(now as SqlRow),
    ...(other && { other: changeSummary(other) }),
  };
}

function changeSummary(row: SqlRow): QueryResultItem {
  const { type, actor, proved_by: provedBy, valid_from: at } = row;
  const summary = {
    type,
    at: databaseTimeToIsoString(at),
    ...(actor !== null && { actor }),
    ...(provedBy !== null && { provedBy }),
  };
  return withOrigin(summary, row);
}
