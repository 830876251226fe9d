import { z } from 'zod';
import { shardMapKindDeclaration } from '../../../index.js';
import { buildKindDefinition } from '../../build-kind-definition.js';
import { createShardMapSchema, SHARD_MAP_COMMANDS } from './shard-map.commands.js';
import { overwriteShardMap, shardMapDecider } from './shard-map.decider.js';

export const SHARD_MAP_KIND = buildKindDefinition(shardMapKindDeclaration, {
  commands: SHARD_MAP_COMMANDS,
  decider: shardMapDecider,
  expectable: { keyspace: z.enum(['hash', 'range']), shards: z.array(z.looseObject({})) },
  whole: { schema: () => createShardMapSchema, restate: overwriteShardMap },
});
