import type { RecordBody } from '@metad/contract';
import type { RecordCache } from '../watch/record-cache.js';
import type { ReconcilerCache } from './reconciler-types.js';

/** Returns the reading methods of a cache, which pass every record through `copy`. */
export function createCacheView(
  cache: RecordCache<RecordBody>,
  copy: (record: RecordBody) => RecordBody,
  onLookup?: (index: string, value: string) => void,
): ReconcilerCache & Pick<RecordCache<RecordBody>, 'ready' | 'standing'> {
  return {
    get(id, namespace) {
      const record = cache.get(id, namespace);
      return record && copy(record);
    },
    *all() {
      for (const record of cache.all()) yield copy(record);
    },
    by(index, value) {
      onLookup?.(index, value);
      return cache.by(index, value).map((record) => copy(record));
    },
    get size() {
      return cache.size;
    },
    ready: () => cache.ready(),
    standing: () => cache.standing(),
  };
}
