import { shardMapKindDeclaration } from '../../../index.js';
import type { RecordCommand } from '@metad/eventsourcing';
import { z } from 'zod';
import { textSchema, idSchema, distinctListSchema, nonEmptyTextSchema } from '../../fields.js';
import { commandRoutingForKind } from '../../standard-commands/command-definitions.js';
import type { CommandDefinition } from '../../kind.js';
import { HASH_KEYSPACE_END } from '../../../shards-and-routes/keyspace.js';

export const shardsMax = 4_096;
const replicasMax = 16;
const replicas = distinctListSchema(nonEmptyTextSchema, replicasMax);

const hashBound = z.int().min(0).max(HASH_KEYSPACE_END);
/** Schema of a bound in a range keyspace: a key, or an empty string for unbounded. */
const rangeBound = textSchema;

const shardWith = <B extends z.ZodType>(bound: B) =>
  z.strictObject({
    shardId: idSchema,
    start: bound,
    end: bound,
    node: nonEmptyTextSchema,
    replicas: replicas.optional(),
  });
const shardsOf = <B extends z.ZodType>(bound: B) =>
  z
    .array(shardWith(bound).meta({ title: 'Shard' }))
    .min(1)
    .max(shardsMax, `must not exceed ${shardsMax} entries`);

/** Schema of the `CreateShardMap` command, which is also the schema of a whole shard map. */
export const createShardMapSchema = z.discriminatedUnion('keyspace', [
  z.strictObject({ map: idSchema, keyspace: z.literal('hash'), shards: shardsOf(hashBound) }),
  z.strictObject({ map: idSchema, keyspace: z.literal('range'), shards: shardsOf(rangeBound) }),
]);
const splitShard = z.strictObject({
  map: idSchema,
  shardId: idSchema,
  at: z.union([hashBound, rangeBound]),
  newShardId: idSchema,
  node: nonEmptyTextSchema.optional(),
  replicas: replicas.optional(),
});
const mergeShards = z.strictObject({ map: idSchema, into: idSchema, from: idSchema });
const moveShard = z.strictObject({
  map: idSchema,
  shardId: idSchema,
  node: nonEmptyTextSchema,
  replicas: replicas.optional(),
});
const dropShardMap = z.strictObject({ map: idSchema });

export type CreateShardMap = z.infer<typeof createShardMapSchema>;
export type SplitShard = z.infer<typeof splitShard>;
export type MergeShards = z.infer<typeof mergeShards>;
export type MoveShard = z.infer<typeof moveShard>;
export type DropShardMap = z.infer<typeof dropShardMap>;
export type ShardMapCommand =
  | RecordCommand<'CreateShardMap', CreateShardMap>
  | RecordCommand<'SplitShard', SplitShard>
  | RecordCommand<'MergeShards', MergeShards>
  | RecordCommand<'MoveShard', MoveShard>
  | RecordCommand<'DropShardMap', DropShardMap>;

const about = commandRoutingForKind(shardMapKindDeclaration);

export const SHARD_MAP_COMMANDS: readonly CommandDefinition[] = [
  { ...about, name: 'CreateShardMap', schema: createShardMapSchema, grows: true },
  { ...about, name: 'SplitShard', schema: splitShard, grows: true },
  { ...about, name: 'MergeShards', schema: mergeShards, grows: false },
  { ...about, name: 'MoveShard', schema: moveShard, grows: true },
  { ...about, name: 'DropShardMap', schema: dropShardMap, grows: false },
];
