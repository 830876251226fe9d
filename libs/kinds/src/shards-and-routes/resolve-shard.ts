import type { Shard, ShardMapData } from '../index.js';
import { hashHigh32Bits } from '@metad/contract';
import { compareShardBounds, type ShardBound } from './keyspace.js';

/**
 * Finds the shard that contains `key` by binary search. For a hash keyspace, `loadKeyHashFunction()` from
 * `@metad/contract` must have been awaited first.
 */
export function resolveShard({ keyspace, shards }: ShardMapData, key: string): Shard {
  const point: ShardBound = keyspace === 'hash' ? hashHigh32Bits(key) : key;
  let low = 0;
  let high = shards.length - 1;
  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if (compareShardBounds((shards[middle] as Shard).start, point) <= 0) low = middle;
    else high = middle - 1;
  }
  return shards[low] as Shard;
}
