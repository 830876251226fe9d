import { invalidFieldError, MetadError, requireValidName } from '@metad/contract';
import { isObject } from '@metad/foundation';
import type { ActiveKinds } from '../rules/index.js';
import { queriesForKind } from './coded-queries.js';
import type { QueryDefinition } from './query-definition.js';

type Body = Readonly<Record<string, unknown>>;

/**
 * The generic queries that return only records of the kind in their parameter `kind`. Any other
 * generic query needs access to all kinds. `BatchesSince` has the parameter but is not listed,
 * because it also returns the other changes of each batch.
 */
const QUERIES_OF_NAMED_KIND: ReadonlySet<string> = new Set([
  'Browse',
  'ChangedSince',
  'CountBy',
  'Facets',
  'GetAsOf',
  'GetHistory',
]);

/** Returns the kind that a filter or a query's parameters name, or null. `value` may be invalid. */
export const kindNamedIn = (value: unknown): string | null =>
  isObject(value) && typeof value['kind'] === 'string' ? value['kind'] : null;

/** Returns the only kind whose records a query can reveal, or null if it can reveal any kind. */
export function kindReadByQuery(
  kinds: ActiveKinds,
  query: QueryDefinition,
  params: unknown,
): string | null {
  const owner = kinds.declarationsWithLocks.find((kind) =>
    queriesForKind(kind).queries.includes(query),
  );
  if (owner !== undefined) return owner.kind;
  if (query.mode === 'events') return kindNamedIn(isObject(params) ? params['filter'] : null);
  return QUERIES_OF_NAMED_KIND.has(query.name) ? kindNamedIn(params) : null;
}

/**
 * Returns a request on a watch subject with its filter limited to the subject's `kind`, if the
 * subject has one. Throws FORBIDDEN if the filter names another kind, or if the request lists kinds.
 */
export function limitWatchRequestToKind(request: Body, kind: string | undefined): Body {
  if (kind === undefined) return request;
  requireValidName('kind', kind);
  // These requests have no filter. They reach only the watches that were opened on their subject.
  const namesWatch = request['close'] !== undefined || request['confirm'] !== undefined;
  if (namesWatch && request['filter'] === undefined) return request;
  const { filter = {} } = request;
  if (!isObject(filter)) throw invalidFieldError('filter', 'must be an object');
  if (filter['kind'] !== undefined && filter['kind'] !== kind) {
    const message = `this subject serves only the kind ${kind}, but the filter names another`;
    throw new MetadError('FORBIDDEN', message, { kind });
  }
  if (request['kinds'] !== undefined) {
    const message = `this subject serves only the kind ${kind}, so the watch cannot list kinds`;
    throw new MetadError('FORBIDDEN', message, { kind });
  }
  return { ...request, filter: { ...filter, kind } };
}
