import { MetadError, parseLogPosition } from '@metad/contract';
import { parseIsoTime, type JsonRecordData } from '@metad/eventsourcing';
import { z } from 'zod';
import type { KindDeclaration } from '../../index.js';
import { presentPastRecord } from '../../rules/computed-fields/past-record.js';
import { nonEmptyTextSchema } from '../../rules/fields.js';
import {
  defineDelegatingListQuery,
  defineListQuery,
  defineSingleRowSqlQuery,
  type BindSqlParameter,
  type HistoryMoment,
  type HistoryScope,
  type QueryResultItem,
  type ListQuery,
  type PartitionKeyGetter,
  type QueryDefinition,
  type SqlRow,
} from '../query-definition.js';
import { databaseTimeToIsoString, rowToRecordItem, copyNonNullColumns } from '../record-columns.js';
import { equalsFilter } from './filters.js';
import { CHANGES_WITH_ORIGINS, ORIGIN_COLUMN_NAMES, ORIGIN_FIELDS } from './origin-columns.js';
import { partitionKeysMatchingFilter, requireMatchingKinds } from './record-search.js';

type Kinds = readonly KindDeclaration[];

/**
 * Event type of a record's first row in the change history, if the history was trimmed or built
 * from a snapshot. The changes before that row are unknown.
 */
export const HISTORY_START_EVENT_TYPE = 'HistoryBegins';

export const kindParamSchema = (kinds: Kinds) => z.enum(kinds.map(({ kind }) => kind));

/** Largest value that can be compared with a PostgreSQL `integer` column. */
const integerMax = 2 ** 31 - 1;

/**
 * Parses a point in history, given as an ISO 8601 time with a zone, a UTC date, or the log position
 * that a command returned. A transaction's position yields one point for each of its partitions.
 * The result is empty if the text is invalid.
 */
function momentsOf(given: string): HistoryMoment[] {
  if (!given.startsWith('m1.')) {
    const at = parseIsoTime(/^[\d-]+$/.test(given) ? `${given}T00:00Z` : given);
    return at === null ? [] : [{ partition: null, at }];
  }
  try {
    return Array.from(parseLogPosition(given).indexes, ([partition, at]) => ({ partition, at }));
  } catch {
    return [];
  }
}

const momentParam = z
  .string()
  .refine(
    (given) => momentsOf(given).length > 0,
    'must be an ISO 8601 time with a time zone, or a log position returned by a command',
  )
  .meta({ example: '2030-01-01T00:00:00Z' });

/** Builds an SQL filter that compares a history row with a log time or a log position. */
const moment =
  (comparison: '<=' | '>=') =>
  (given: string, bind: BindSqlParameter): string => {
    const conditions = momentsOf(given).map(({ partition, at }) =>
      partition === null
        ? `valid_from ${comparison} ${bind(new Date(at))}`
        : `partition = ${bind(partition)} AND valid_from_index ${comparison} ${bind(at)}`,
    );
    return `(${conditions.join(' OR ')})`;
  };

/**
 * Returns false if the start of a history range (`from`) is after its end (`to`). Returns true if
 * the two cannot be compared, for example a time and a log position.
 */
function isInOrder({
  from = '',
  to = '',
}: {
  from?: string | undefined;
  to?: string | undefined;
}): boolean {
  const ends = new Map(momentsOf(to).map(({ partition, at }) => [partition, at]));
  const starts = momentsOf(from).filter(({ partition }) => ends.has(partition));
  return (
    starts.length === 0 || starts.some(({ partition, at }) => at <= (ends.get(partition) ?? at))
  );
}

/** Describes a request for the history of `kind` at the given points, which must be valid. */
export const historyScopeOf = (
  kinds: Kinds,
  kind: string | undefined,
  moments: readonly (string | undefined)[],
): HistoryScope => ({
  kindWithoutHistory: kinds.find((one) => one.kind === kind && one.history === false)?.kind ?? null,
  moments: moments.flatMap((given) => (given === undefined ? [] : momentsOf(given))),
});

/** Throws RULE_VIOLATED if a request names a kind that keeps no history. */
export function requireKindWithHistory({ kindWithoutHistory: kind }: HistoryScope): void {
  if (kind === null) return;
  const message = `kind ${kind} keeps no history, because it is declared with history: false`;
  throw new MetadError('RULE_VIOLATED', message, { rule: 'kind-keeps-history', kind });
}

interface NamedRecord {
  readonly kind: string;
  readonly id: string;
}

/**
 * Returns a function that finds the partition key of a record from its kind and id. The function
 * throws INVALID_ARGUMENT if the id is not valid for the kind.
 */
export const createRecordPartitionKeyGetter =
  (kinds: Kinds): PartitionKeyGetter<NamedRecord> =>
  (namespace, { kind, id }) =>
    partitionKeysMatchingFilter(
      requireMatchingKinds({ kind, id }, 'params', kinds),
      namespace,
    )?.[0] ?? null;

export const recordKindSqlCondition = (kind: string, bind: BindSqlParameter): string =>
  `kind = ${bind(kind)}`;

/**
 * The `FROM` item of history queries: every change, with the time and index of the record's next
 * change.
 */
const HISTORY_ROWS = `(SELECT *, index AS valid_from_index, changed_at AS valid_from,
    lead(index) OVER changes AS valid_to_index, lead(changed_at) OVER changes AS valid_to
  FROM ${CHANGES_WITH_ORIGINS} change
  WINDOW changes AS (PARTITION BY kind, namespace, record_id ORDER BY index, step)) history`;

/** Replaces a column of a history row by `value` if the row is at or before the horizon. */
const beforeHorizon = (column: string, value = 'NULL'): string =>
  `CASE WHEN valid_from_index <= horizon THEN ${value} ELSE ${column} END AS ${column}`;

/**
 * The `FROM` item of `GetHistory`. A trim publishes the horizon and then rewrites the table in many
 * transactions. This subquery shows the finished result meanwhile: of a record's rows up to the
 * horizon only the last remains, as a `HistoryBegins` row, unless that row is a deletion.
 */
const TRIMMED_HISTORY_ROWS = `(SELECT kind, namespace, record_id, partition, valid_from_index,
    valid_from, valid_to_index, valid_to, version, owner, fence, owned_until, expires_at,
    created_at, record, ${beforeHorizon('step', '0')},
    ${beforeHorizon('type', `'${HISTORY_START_EVENT_TYPE}'`)},
    ${beforeHorizon('data', `CASE type WHEN '${HISTORY_START_EVENT_TYPE}' THEN data ELSE '{}' END`)},
    ${['command', 'command_id', 'actor', 'proved_by', 'reason', ...ORIGIN_COLUMN_NAMES].map((name) => beforeHorizon(name)).join(', ')}
  FROM ${HISTORY_ROWS}
    LEFT JOIN (SELECT partition, index AS horizon FROM history__horizon) h USING (partition)
  WHERE horizon IS NULL OR valid_from_index > horizon
    OR (record IS NOT NULL AND coalesce(valid_to_index > horizon, true))) history`;

const historyColumns = `kind, namespace, record_id, partition, valid_from_index, step,
  valid_from, valid_to_index, valid_to, type, version, owner, fence, owned_until, expires_at,
  created_at, data, record, command, command_id, actor, proved_by, reason`;

/** Converts a history row to the record after that change, or null if the record was removed. */
export function historyRowToRecord(kinds: Kinds, row: SqlRow): QueryResultItem | null {
  const { kind, record_id: id, valid_from: updated } = row;
  const stored = row['record'] as JsonRecordData | null;
  if (stored === null) return null;
  const declaration = kinds.find((one) => one.kind === kind);
  const data = declaration ? presentPastRecord(declaration, stored) : stored;
  return rowToRecordItem(kind, id, { ...row, updated_at: updated }, data);
}

function historyItem(kinds: Kinds, row: SqlRow): QueryResultItem {
  const { kind, namespace, record_id: id, type, data, partition, valid_to: to } = row;
  const span = {
    validFrom: databaseTimeToIsoString(row['valid_from']),
    validTo: to && databaseTimeToIsoString(to),
  };
  const index = Number(row['valid_from_index']);
  const item = {
    kind,
    namespace,
    id,
    type,
    data,
    record: historyRowToRecord(kinds, row),
    partition,
    index,
    ...span,
  };
  return copyNonNullColumns(item, row, [
    ['command', 'command'],
    ['commandId', 'command_id'],
    ['actor', 'actor'],
    ['provedBy', 'proved_by'],
    ['reason', 'reason'],
    ...ORIGIN_FIELDS,
  ]);
}

interface HistoryParams extends NamedRecord {
  readonly from?: string | undefined;
  readonly to?: string | undefined;
  readonly newestFirst?: boolean | undefined;
}

/** Builds the `GetHistory` query, which lists every change of a record, oldest or newest first. */
export const buildRecordHistoryQuery = (kinds: Kinds): QueryDefinition => {
  const params = z
    .strictObject({
      kind: kindParamSchema(kinds),
      id: nonEmptyTextSchema,
      from: momentParam.optional(),
      to: momentParam.optional(),
      newestFirst: z.boolean().optional(),
    })
    .refine(isInOrder, { path: ['to'], error: 'must not be earlier than the "from" parameter' });
  const choose = ({ newestFirst = false }: HistoryParams): ListQuery =>
    defineListQuery<HistoryParams>({
      name: 'GetHistory',
      params,
      partitionKey: createRecordPartitionKeyGetter(kinds),
      projection: 'history',
      dependsOn: ({ kind, id }) => ({ kind, id }),
      from: TRIMMED_HISTORY_ROWS,
      columns: `${historyColumns}, ${ORIGIN_COLUMN_NAMES.join(', ')}`,
      order: ['namespace', 'record_id', 'partition', 'valid_from_index', 'step'],
      isReversed: newestFirst,
      integers: {
        partition: integerMax,
        step: integerMax,
        valid_from_index: Number.MAX_SAFE_INTEGER,
      },
      filters: {
        kind: recordKindSqlCondition,
        id: equalsFilter('record_id'),
        newestFirst: () => '',
        from: moment('>='),
        to: moment('<='),
      },
      moments: ['from', 'to'],
      historyScope: ({ kind, from, to }) => historyScopeOf(kinds, kind, [from, to]),
      toItem: (row) => historyItem(kinds, row),
    });
  return defineDelegatingListQuery<HistoryParams>({ name: 'GetHistory', params, choose });
};

export const buildPointInTimeQuery = (kinds: Kinds): QueryDefinition =>
  defineSingleRowSqlQuery({
    name: 'GetAsOf',
    params: z.strictObject({
      kind: kindParamSchema(kinds),
      id: nonEmptyTextSchema,
      at: momentParam,
    }),
    partitionKey: createRecordPartitionKeyGetter(kinds),
    projection: 'history',
    dependsOn: ({ kind, id }) => ({ kind, id }),
    from: HISTORY_ROWS,
    columns: historyColumns,
    order: ['valid_from_index DESC', 'step DESC'],
    filters: { kind: recordKindSqlCondition, id: equalsFilter('record_id'), at: moment('<=') },
    moments: ['at'],
    historyScope: ({ kind, at }) => historyScopeOf(kinds, kind, [at]),
    toItem: (row) => historyRowToRecord(kinds, row) as QueryResultItem,
  });
