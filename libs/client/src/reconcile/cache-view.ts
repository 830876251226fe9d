import type { RecordBody } from '@metad/contract';
import { copyData } from '../copy.js';
import type { CacheOptions, RecordCache } from '../watch/record-cache.js';
import type { ReconcilerCache } from './reconciler-types.js';

export type Indexes = NonNullable<CacheOptions<RecordBody>['indexes']>;
export type ReadableCache = ReconcilerCache & Pick<RecordCache<RecordBody>, 'ready' | 'standing'>;
type Copier = (record: RecordBody) => RecordBody;

/** Returns a function that copies each record once. */
export function createCopier(): Copier {
  // A WeakMap would take longer to fill than the records take to copy.
  const copies = new Map<RecordBody, RecordBody>();
  return (record) => {
    let copy = copies.get(record);
    if (copy === undefined) copies.set(record, (copy = copyData(record)));
    return copy;
  };
}

function* copyEach(records: Iterable<RecordBody>, copy: Copier): Generator<RecordBody> {
  for (const record of records) yield copy(record);
}

/** Returns the reading methods of a cache, which pass every record through `copy` unless it is null. */
export function createCacheView(
  cache: ReadableCache,
  copy: Copier | null,
  onLookup?: (index: string, value: string) => void,
): ReadableCache {
  return {
    get(id, namespace) {
      const record = cache.get(id, namespace);
      return record && copy ? copy(record) : record;
    },
    all: () => (copy ? copyEach(cache.all(), copy) : cache.all()),
    by(index, value) {
      onLookup?.(index, value);
      const records = cache.by(index, value);
      return copy ? records.map(copy) : records;
    },
    get size() {
      return cache.size;
    },
    ready: () => cache.ready(),
    standing: () => cache.standing(),
  };
}
