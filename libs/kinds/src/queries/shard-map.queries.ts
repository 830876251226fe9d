import { type ShardMapData, shardMapKindDeclaration } from '../index.js';
import { z } from 'zod';
import { singleRecordQueryRouting, buildGetQuery, createPartitionKeyGetter } from './queries.js';
import { equalsFilter } from './search/filters.js';
import type { KindQueries } from './kind-queries.js';
import {
  defineListQuery,
  defineRecordByKeyQuery,
  type QueryResultItem,
  type SqlRow,
} from './query-definition.js';
import { idSchema, nonEmptyTextSchema } from '../rules/fields.js';
import { resolveShardInRecord } from '../shards-and-routes/index.js';

const resolve = defineRecordByKeyQuery<
  { readonly map: string; readonly key: string },
  ShardMapData
>({
  name: 'ResolveShard',
  // The key to look up may be empty, because every string maps to a shard.
  params: z.strictObject({ map: idSchema, key: z.string().max(4_096) }),
  ...singleRecordQueryRouting(shardMapKindDeclaration),
  answer: (record, { key }) => resolveShardInRecord(record, key),
});

const listShards = defineListQuery({
  name: 'ListShards',
  params: z.strictObject({ node: nonEmptyTextSchema.optional(), map: idSchema.optional() }),
  partitionKey: createPartitionKeyGetter(shardMapKindDeclaration),
  projection: 'shard',
  dependsOn: () => ({ kind: shardMapKindDeclaration.kind }),
  from: 'shard',
  columns: 'namespace, map, shard_id, keyspace, range_start, range_end, node, replicas',
  order: ['namespace', 'map', 'shard_id'],
  filters: { node: equalsFilter('node'), map: equalsFilter('map') },
  toItem: shardItem,
});

function shardItem(row: SqlRow): QueryResultItem {
  const { namespace, map, shard_id: shardId, keyspace, node, replicas } = row;
  const bound = (value: unknown) => (keyspace === 'hash' ? Number(value) : value);
  return {
    namespace,
    map,
    shardId,
    keyspace,
    start: bound(row['range_start']),
    end: bound(row['range_end']),
    node,
    replicas,
  };
}

export const SHARD_MAP_QUERIES: KindQueries = {
  kind: shardMapKindDeclaration.kind,
  queries: [buildGetQuery(shardMapKindDeclaration), resolve, listShards],
  counted: {
    view: 'shard',
    fields: { namespace: 'namespace', map: 'map', node: 'node', keyspace: 'keyspace' },
  },
};
