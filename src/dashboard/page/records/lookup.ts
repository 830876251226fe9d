import { keyFieldsOf, queryNames } from '@metad/kinds';
import { ApiError, query } from '../data/api.js';
import type { RecordBody } from './diff.js';
import { kindNamed } from './kinds.js';
import type { Search } from './record-address.js';

/** One change of a record, as `GetHistory` tells it. */
export interface Change {
  readonly namespace: string;
  readonly id: string;
  readonly type: string;
  readonly record: RecordBody | null;
  readonly partition: number;
  readonly index: number;
  readonly validFrom: string;
  readonly command?: string;
  readonly actor?: string;
  readonly provedBy?: string;
  readonly reason?: string;
}

export interface Answer {
  /** Records, or the parts of some; what is left of a removed record names it. */
  readonly items: readonly RecordBody[];
  /** Of the one record that was asked for, newest first. */
  readonly changes: readonly Change[];
  /** Why there are no changes; empty when there are. */
  readonly withoutHistory: string;
  readonly lagMs: Lag;
  /** There when more would follow. */
  readonly cursor?: string;
}

/** How old an answer may be; null when the node that gave it is cut off from a leader. */
export type Lag = number | null;

type Reply<Item> = Pick<Answer, 'lagMs' | 'cursor'> & {
  readonly items: readonly Item[];
  readonly item: Item | null;
};

const changesMax = 500;
export const pageRows = 50;

const ask = <Item>(
  namespace: string,
  name: string,
  params: object,
  rest: { readonly limit?: number; readonly cursor?: string | undefined } = {},
): Promise<Reply<Item>> =>
  query(namespace || '_all', name, { params, consistency: 'any', ...rest });

/** How many of the records that are listed have a value; without a field: how many there are. */
export interface Facet {
  readonly field: string | null;
  readonly value: string | null;
  readonly count: number;
  /** How many different ones the field has. */
  readonly values: number;
  /** Not all were counted. */
  readonly orMore?: true;
}

const selected = ({ kind, beginning: id, where }: Search): object => ({ kind, id, where });

export const browse = (search: Search, cursor: string | undefined) => {
  const params = { ...selected(search), order: search.order };
  return ask<RecordBody>(search.namespace, 'Browse', params, { limit: pageRows, cursor });
};

export const facetsOf = async (search: Search): Promise<readonly Facet[]> =>
  (await ask<Facet>(search.namespace, 'Facets', selected(search))).items;

/**
 * Looks for one record, at any node and without a leader's word: the page answers also where a
 * partition has no quorum, and says how old the answer may be.
 */
export async function find(search: Search): Promise<Answer> {
  const { namespace, id } = search;
  const kind = await kindNamed(search.kind);
  let withoutHistory = 'No change is kept.';
  try {
    const named = { kind: kind.kind, id, newestFirst: true };
    const reply = await ask<Change>(namespace, 'GetHistory', named, { limit: changesMax });
    const changes = reply.items;
    // Records of several namespaces may have one id, and what is gone was there.
    const items = [...new Set(changes.map((change) => change.namespace))].map((of) => {
      const newest = changes.find((change) => change.namespace === of);
      return newest?.record ?? { kind: kind.kind, id, namespace: of };
    });
    if (items.length > 0 || namespace === '') {
      return { ...reply, items, changes, withoutHistory: '' };
    }
  } catch (error) {
    if (!(error instanceof ApiError) || [400, 401, 403].includes(error.status)) throw error;
    withoutHistory = error.message;
  }
  const key = keyFieldsOf(kind, id) ?? {};
  const found = await ask<RecordBody>(namespace, queryNames(kind).get, key).catch(nothingFound);
  const items = found?.item ? [found.item] : [];
  return { items, changes: [], withoutHistory, lagMs: found?.lagMs ?? 0 };
}

function nothingFound(error: unknown): null {
  if (error instanceof ApiError && error.status === 404) return null;
  throw error;
}
