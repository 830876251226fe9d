import { SHARD_COLUMNS, type ShardMapData, shardMapKindDeclaration } from '../index.js';
import { EventsHandler } from '@nestjs/cqrs';
import type { StoredRecord } from '@metad/eventsourcing';
import { canonicalJson } from '@metad/foundation';
import {
  Projection,
  RecordProjection,
  type Row,
  type ProjectionTableDefinition,
} from '@metad/projection';
import { eventClassesForKind } from './event-classes.js';
import { attachHistorySqlToColumns } from '../queries/record-columns.js';

/**
 * SQL expressions for history queries, by column of the `shard` view. Each extracts the column's
 * value from a past version of a shard map, stored in the `change` table (alias `c`).
 */
const PAST: Readonly<Record<string, string>> = {
  map: `c.record ->> 'map'`,
  shard_id: 's."shardId"',
  keyspace: `c.record ->> 'keyspace'`,
  range_start: 's.start',
  range_end: 's."end"',
  node: 's.node',
  replicas: 'ARRAY(SELECT json_array_elements_text(s.replicas))',
};

/**
 * Definition of the `shard` SQL table. It has no column for the shard map's version, because every
 * change to one shard would then rewrite the rows of all shards.
 */
const SHARD_TABLE: ProjectionTableDefinition = {
  name: 'shard',
  about: 'Shards of all shard maps',
  keyColumns: 3,
  filters: ['node'],
  writes: 'upsert',
  columns: attachHistorySqlToColumns(SHARD_COLUMNS, PAST),
  recordsOf: {
    kind: shardMapKindDeclaration.kind,
    join: `CROSS JOIN json_to_recordset(c.record -> 'shards')
      AS s("shardId" text, start text, "end" text, node text, replicas json)`,
  },
};

/** Projects the shards of all shard maps into one SQL table, with one row per shard. */
@Projection({ name: 'shard', tables: [SHARD_TABLE] })
@EventsHandler(...eventClassesForKind(shardMapKindDeclaration))
export class ShardProjection extends RecordProjection<ShardMapData> {
  readonly kind = shardMapKindDeclaration.kind;
  protected readonly table = SHARD_TABLE;

  protected rows({ namespace, value }: StoredRecord<ShardMapData>): readonly Row[] {
    const { map, keyspace } = value;
    return value.shards.map(({ shardId, start, end, node, replicas }) => [
      namespace,
      map,
      shardId,
      keyspace,
      String(start),
      String(end),
      node,
      canonicalJson(replicas),
    ]);
  }
}
