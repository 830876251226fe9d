import type { ViewColumn } from './presentation/columns.js';
import { defineKind } from './declaration.js';

/** Its shards are what matters: rules, rows and look-ups are written in code. */
export const shardMap = defineKind({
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
 * Holds start ≤ key < end. In a hash keyspace the bounds are integers in 0 … 2³²; in a range
 * keyspace they are strings compared by UTF-8 bytes, and an empty one means none.
 */
export interface Shard extends Readonly<Record<string, unknown>> {
  readonly shardId: string;
  readonly start: number | string;
  readonly end: number | string;
  readonly node: string;
  readonly replicas: readonly string[];
}

/** A division of a keyspace without gap or overlap. */
export interface ShardMapData extends Readonly<Record<string, unknown>> {
  readonly map: string;
  readonly keyspace: 'hash' | 'range';
  /** In order of `start`. */
  readonly shards: readonly Shard[];
}

interface OfMap extends Readonly<Record<string, unknown>> {
  readonly map: string;
}

/** What its events carry, by name. */
export interface ShardMapEvents {
  ShardMapCreated: ShardMapData;
  /** A shard handed the keys from `at` on to a new one. */
  ShardSplit: OfMap & {
    readonly shardId: string;
    /** Last bound of the shard that was split and first of the new one. */
    readonly at: number | string;
    readonly newShardId: string;
    readonly node: string;
    readonly replicas: readonly string[];
  };
  /** A shard took over all keys of its neighbour, which is gone. */
  ShardsMerged: OfMap & { readonly into: string; readonly from: string };
  ShardMoved: OfMap & {
    readonly shardId: string;
    readonly node: string;
    readonly replicas: readonly string[];
  };
  ShardMapDropped: OfMap;
}

const NO_BOUND = 'empty means no bound in a range keyspace';

/** The view `shard`: shards of all maps, one row each. The first three tell rows apart. */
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
