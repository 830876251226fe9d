import { MetadError } from '@metad/contract';
import { z } from 'zod';
import { BUILT_IN_DECLARATIONS, isLockKind, type KindDeclaration } from '../index.js';
import { nonEmptyTextSchema } from '../rules/fields.js';
import type { QueryDefinition } from './query-definition.js';
import { buildBrowseRecordsQuery } from './search/browse.js';
import { buildBatchesQuery } from './search/batches-since.js';
import { buildChangedRecordsQuery } from './search/changed-since.js';
import { buildCountByFieldQuery, buildFacetCountsQuery } from './search/counts.js';
import { buildPointInTimeQuery, buildRecordHistoryQuery } from './search/history-queries.js';

type Kinds = readonly KindDeclaration[];

const PLACES = BUILT_IN_DECLARATIONS.map(({ partitionKey }) => partitionKey.split('/'));

/**
 * Returns true if `key`, or its part before the last slash, has the form of a partition key.
 *
 * Record kinds that are declared at run time have keys that start with `kinds/`. Such keys are
 * accepted without checking that the kind exists, because a client may ask for a command's result
 * after the kind was removed.
 */
const isRoutingKey = (key: string): boolean => {
  const parts = key.split('/');
  const isOf = (place: readonly string[]): boolean =>
    (parts.length === place.length || parts.length === place.length + 1) &&
    place.every((part, at) => part.startsWith('{') || part === parts[at]);
  return parts[0] === 'kinds' || PLACES.some(isOf);
};
const example = 'tenants/acme/resources';

/**
 * Definition of the `GetCommandOutcome` query, which looks up an earlier command's result. The
 * `key` parameter must be the command's partition key. A record id is rejected, because it would
 * select the wrong partition and an applied command would be reported as not found. Without a key,
 * all partitions are searched, because only one partition of a transaction stores its outcome.
 */
const getCommandOutcome: QueryDefinition = {
  mode: 'outcome',
  name: 'GetCommandOutcome',
  params: z.strictObject({
    commandId: z.uuid(),
    key: nonEmptyTextSchema
      .refine(
        isRoutingKey,
        `must be the command's partition key, such as ${example}, not a record id`,
      )
      .meta({ example })
      .optional(),
  }),
};

export function outcomeNotFoundError(commandId: string, key: string | undefined): MetadError {
  const subject = `the outcome of command ${commandId} is not stored`;
  const message =
    key === undefined
      ? `${subject}; it may have expired`
      : `${subject} under this key; it may have expired; omit the key if the command is a Transaction`;
  return new MetadError('NOT_FOUND', message, { commandId, ...(key !== undefined && { key }) });
}

/**
 * Parameters of the `Catchup` query, which returns the events after the log position `after`.
 * `after` may be omitted when a page cursor is given. `filter` has the same form as a watch filter.
 */
export const catchupQueryParamsSchema = z.strictObject({
  after: z.string().optional(),
  filter: z.unknown().optional().meta({ type: 'object' }),
});

const catchup: QueryDefinition = {
  mode: 'events',
  name: 'Catchup',
  params: catchupQueryParamsSchema,
};

/** Returns the queries that work across all the given kinds, such as history and search. */
export const crossKindQueries = (kinds: Kinds): readonly QueryDefinition[] => [
  buildRecordHistoryQuery(kinds),
  buildPointInTimeQuery(kinds),
  buildChangedRecordsQuery(kinds.filter(({ kind }) => !isLockKind(kind))),
  buildBatchesQuery(kinds.filter(({ kind }) => !isLockKind(kind))),
  buildBrowseRecordsQuery(kinds),
  buildCountByFieldQuery(kinds),
  buildFacetCountsQuery(kinds),
  getCommandOutcome,
  catchup,
];
