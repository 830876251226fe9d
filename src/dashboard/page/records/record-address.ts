import type { Conditions } from './conditions.js';

/** The segments of the URL fragment: the view, three that name its subject, and pairs of parameters. */
export type Place = readonly string[];

/**
 * A search in the dashboard's records view. If `id` is set, the search looks up that record in one
 * namespace. Otherwise it lists the records that match the filters.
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
const [BEGINNING, ORDER, SELECTOR, AWAITS, PAGE] = [
  '_id',
  '_order',
  '_selector',
  '_awaits',
  '_page',
];
/** The index of the first parameter in a place. */
const parametersAt = 5;

export const serviceUrlFragment = (namespace: string, service: string): string =>
  `#/services/${encodeURIComponent(namespace)}/${encodeURIComponent(service)}`;

/**
 * Returns the URL fragment for a search: `#/records/resource/prod/acme%2Fdb-1` for a record, or
 * `#/records/resource/prod//node/node-1` for a list.
 */
export function recordSearchToUrlFragment(search: RecordSearch): string {
  const { kind, namespace, id, where = [] } = search;
  const { beginning = '', order = '', selector = '', awaits = '' } = search;
  const named = { [BEGINNING]: beginning, [ORDER]: order, [SELECTOR]: selector, [AWAITS]: awaits };
  return formatFragment(
    ['records', kind, namespace, id],
    id === '' ? [...where, ...Object.entries(named)] : [],
  );
}

/** Parses a search from the segments of the URL fragment. Returns null if no kind is given. */
export function parseRecordSearch(place: Place): RecordSearch | null {
  const [, , kind = '', given = '', id = ''] = place.map(decodeUrlSegment);
  if (kind === '') return null;
  const namespace = given === '_all' ? '' : given;
  // Several namespaces can have the id, so it does not name one record.
  if (id !== '' && namespace === '') return { kind, namespace, id: '', beginning: id };
  const parameters = parametersOf(place);
  const named = new Map(parameters);
  const [beginning, order, selector, awaits] = [BEGINNING, ORDER, SELECTOR, AWAITS].map((name) =>
    named.get(name),
  );
  const where = parameters.filter(([name]) => !name.startsWith('_'));
  return { kind, namespace, id, beginning, order, selector, awaits, where };
}

export const pageParameterOf = (place: Place): string | undefined =>
  new Map(parametersOf(place)).get(PAGE);

/** Returns the URL fragment of a place with another page. An empty `page` selects the first. */
export const urlFragmentWithPage = (place: Place, page: string): string =>
  formatFragment(place.slice(1, parametersAt).map(decodeUrlSegment), [
    ...parametersOf(place).filter(([name]) => name !== PAGE),
    [PAGE, page],
  ]);

function formatFragment(subject: readonly string[], parameters: Conditions): string {
  const head = Array.from({ length: parametersAt - 1 }, (_, at) => subject[at] ?? '');
  const given = parameters.filter(([, value]) => value !== '');
  const path = [...head, ...given.flat()].map(encodeURIComponent).join('/');
  return `#/${path}`.replace(/\/+$/, '');
}

function parametersOf(place: Place): Conditions {
  const segments = place.slice(parametersAt).map(decodeUrlSegment);
  return segments.flatMap((name, at) => {
    const value = segments[at + 1] ?? '';
    return at % 2 === 0 && value !== '' ? [[name, value] as const] : [];
  });
}

export function decodeUrlSegment(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part; // A hand-typed URL may contain an unescaped percent sign.
  }
}
