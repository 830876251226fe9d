// Presents a cache of all namespaces as one cache for each namespace.
import type { RecordBody } from '@metad/contract';
import type { Outage } from '../watch/outage.js';
import type { Indexes, ReadableCache } from './cache-view.js';

/** The index of the records by namespace. The control character sets it apart from the application's. */
const NAMESPACE_INDEX = '\0namespace';

const qualify = (namespace: string, value: string): string => `${namespace}/${value}`;

/** Returns the indexes that a cache needs for `viewOfNamespace`. */
export function indexesByNamespace(indexes: Indexes): Indexes {
  const qualified = Object.entries(indexes).map(([name, index]): [string, Indexes[string]] => [
    name,
    (record: RecordBody) => {
      const values = index.call(indexes, record) ?? [];
      const list = typeof values === 'string' ? [values] : [...values];
      return list.map((value) => qualify(record.namespace, value));
    },
  ]);
  return { ...Object.fromEntries(qualified), [NAMESPACE_INDEX]: ({ namespace }) => namespace };
}

/** `omitted` has the partitions that the cache lacks. A record there must not look deleted. */
export function viewOfNamespace(
  cache: ReadableCache,
  namespace: string,
  omitted: Outage,
): ReadableCache {
  return {
    get(id, other = namespace) {
      const record = cache.get(id, other);
      if (record === null && other !== namespace && omitted.mayHoldPartOf(other))
        throw omitted.toError(`the reconciler's cache lacks records of the namespace ${other}`);
      return record;
    },
    all: () => cache.by(NAMESPACE_INDEX, namespace).values(),
    by: (index, value) => cache.by(index, qualify(namespace, value)),
    get size() {
      return cache.by(NAMESPACE_INDEX, namespace).length;
    },
    ready: () => cache.ready(),
    standing: () => cache.standing(),
  };
}
