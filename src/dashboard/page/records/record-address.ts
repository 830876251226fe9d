import type { Conditions } from './conditions.js';

/**
 * A search in the dashboard's records view. If `id` is set, the search looks up that record.
 * Otherwise it lists the records that match the filters.
 */
export interface RecordSearch {
  readonly kind: string;
  /** The namespace to search. An empty string means all namespaces. */
  readonly namespace: string;
  readonly id: string;
  /** Lists only records whose id starts with this prefix. */
  readonly beginning?: string | undefined;
  /** The field to sort by. A leading minus sign sorts in descending order. */
  readonly order?: string | undefined;
  /** A label selector, such as `tier=hot,zone in (a,b)`. */
  readonly selector?: string | undefined;
  /** Lists only the records that await `reconciliation` or `cleanup`. */
  readonly awaits?: string | undefined;
  readonly where?: Conditions;
}

/**
 * Names of the URL parameters that are not conditions. The leading underscore keeps them distinct
 * from record field names.
 */
const [BEGINNING, ORDER, SELECTOR, AWAITS] = ['_id', '_order', '_selector', '_awaits'] as const;

export const serviceUrlFragment = (namespace: string, service: string): string =>
  `#/services/${encodeURIComponent(namespace)}/${encodeURIComponent(service)}`;

/**
 * Returns the URL fragment for a search: `#/records/resource/prod/acme%2Fdb-1` for a record, or
 * `#/records/resource/prod//node/node-1` for a list.
 */
export function recordSearchToUrlFragment(search: RecordSearch): string {
  const { kind, namespace, id, beginning = '', order = '', selector = '', where = {} } = search;
  const said = {
    ...where,
    [BEGINNING]: beginning,
    [ORDER]: order,
    [SELECTOR]: selector,
    [AWAITS]: search.awaits ?? '',
  };
  const pairs = id === '' ? Object.entries(said).filter(([, value]) => value !== '') : [];
  return ['#/records', ...[kind, namespace, id, ...pairs.flat()].map(encodeURIComponent)]
    .join('/')
    .replace(/\/+$/, '');
}

/** Parses a search from the segments of the URL fragment. Returns null if no kind is given. */
export function parseRecordSearch(place: readonly string[]): RecordSearch | null {
  const [, , kind = '', namespace = '', id = '', ...rest] = place.map(decodeUrlSegment);
  if (kind === '') return null;
  const pairs = rest.flatMap((name, at) => (at % 2 === 0 ? [[name, rest[at + 1] ?? '']] : []));
  const said = Object.fromEntries(pairs) as Record<string, string>;
  const {
    [BEGINNING]: beginning,
    [ORDER]: order,
    [SELECTOR]: selector,
    [AWAITS]: awaits,
    ...where
  } = said;
  return { kind, namespace, id, beginning, order, selector, awaits, where };
}

export function decodeUrlSegment(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part; // A hand-typed URL may contain an unescaped percent sign.
  }
}
