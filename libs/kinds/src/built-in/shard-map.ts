import type { ViewColumn } from '../presentation/columns.js';
import { defineKind } from '../declaration.js';

/**
 * Declares the `shard-map` kind, whose records assign key ranges to nodes. Its commands and queries
 * are written by hand instead of being generated from this declaration.
 */
export const shardMapKindDeclaration = defineKind({
  kind: 'shard-map',
  about: 'How keyspaces are divided among nodes',
  key: ['map'],
  partitionKey: 'shard-maps/{namespace}/{map}',
  fields: {},
  commands: {
    CreateShardMap: 'rule',
    SplitShard: 'rule',
    MergeShards: 'rule',
    MoveShard: 'rule',
    DropShardMap: 'rule',
  },
  events: {
    ShardMapCreated: 'rule',
    ShardSplit: 'rule',
    ShardsMerged: 'rule',
    ShardMoved: 'rule',
    ShardMapDropped: 'rule',
  },
  lookUps: ['ResolveShard'],
});

/**
 * A shard, which holds the keys with start ≤ key < end. In a hash keyspace the bounds are integers
 * from 0 to 2³². In a range keyspace they are strings compared by UTF-8 bytes, and an empty string
 * means unbounded.
 */
export interface Shard extends Readonly<Record<string, unknown>> {
  readonly shardId: string;
  readonly start: number | string;
  readonly end: number | string;
  readonly node: string;
  readonly replicas: readonly string[];
}

/** Data of a shard map record, which divides a keyspace into shards without gaps or overlaps. */
export interface ShardMapData extends Readonly<Record<string, unknown>> {
  readonly map: string;
  readonly keyspace: 'hash' | 'range';
  /** The map's shards, sorted by `start`. */
  readonly shards: readonly Shard[];
}

interface OfMap extends Readonly<Record<string, unknown>> {
  readonly map: string;
}

/** Maps the name of each shard map event to the type of its data. */
export interface ShardMapEvents {
  ShardMapCreated: ShardMapData;
  /** A shard was split, and a new shard took over the keys from `at` upwards. */
  ShardSplit: OfMap & {
    readonly shardId: string;
    /** The split point, which is the new end of the old shard and the start of the new shard. */
    readonly at: number | string;
    readonly newShardId: string;
    readonly node: string;
    readonly replicas: readonly string[];
  };
  /** The shard `into` took over all keys of its neighbour `from`, which was removed. */
  ShardsMerged: OfMap & { readonly into: string; readonly from: string };
  ShardMoved: OfMap & {
    readonly shardId: string;
    readonly node: string;
    readonly replicas: readonly string[];
  };
  ShardMapDropped: OfMap;
}

const NO_BOUND = 'in a range keyspace, an empty string means unbounded';

/** Columns of the `shard` view, which has one row per shard. The first three form the key. */
export const SHARD_COLUMNS = [
  { name: 'namespace', type: 'text' },
  { name: 'map', type: 'text' },
  { name: 'shard_id', type: 'text' },
  { name: 'keyspace', type: 'text' },
  { name: 'range_start', type: 'text', about: `First key of the shard; ${NO_BOUND}` },
  { name: 'range_end', type: 'text', about: `First key after the shard; ${NO_BOUND}` },
  { name: 'node', type: 'text' },
  { name: 'replicas', type: 'textArray' },
] as const satisfies readonly ViewColumn[];
