import { HASH_KEYSPACE_END } from '@metad/kinds/shards-and-routes';
import { shardsMax } from '@metad/kinds/rules';
import { UsageError } from '@metad/terminal/errors.js';
import { parseIntegerInRange } from '../flags.js';

type Fields = Readonly<Record<string, unknown>>;

/** The `node` of a new shard until a worker or a `MoveShard` command assigns the shard. */
const UNASSIGNED_NODE = 'unassigned';

export const EQUAL_SHARDS_HELP = `Short form: --set map=orders shards=64 creates 64 equal hash shards, s00 to s63.
Their node is "${UNASSIGNED_NODE}" until workers take them, unless you add node=<name>.`;

/**
 * Expands the short form of `CreateShardMap`, in which `shards` is a count, into a list of equal
 * hash shards. Returns the data of the long form unchanged.
 */
export function expandEqualShards(data: Fields): Fields {
  const { shards, keyspace = 'hash', node = UNASSIGNED_NODE, ...rest } = data;
  if (typeof shards !== 'number' && typeof shards !== 'string') return data;
  if (typeof shards === 'string' && shards.startsWith('[')) return data;
  const count = parseIntegerInRange('shards', String(shards), 1, shardsMax);
  if (keyspace !== 'hash') {
    throw new UsageError(
      `shards=${count} needs keyspace=hash; list the shards of a range keyspace`,
    );
  }
  if (typeof node !== 'string' || node === '') {
    throw new UsageError('node must be a string that is not empty');
  }
  const boundAt = (index: number): number => Math.floor((index * HASH_KEYSPACE_END) / count);
  // Shard ids have equal length, so that lists sorted by id are also sorted by key range.
  const digits = String(count - 1).length;
  return {
    ...rest,
    keyspace,
    shards: Array.from({ length: count }, (_, index) => ({
      shardId: `s${String(index).padStart(digits, '0')}`,
      start: boundAt(index),
      end: boundAt(index + 1),
      node,
    })),
  };
}
