import { memoizeByObject } from '@metad/foundation';
import type { KindDeclaration } from '../index.js';
import { INSTANCE_QUERIES } from './instance.queries.js';
import type { KindQueries } from './kind-queries.js';
import { deriveKindQueries as derivedQueriesOf } from './queries.js';
import { ROUTING_TABLE_QUERIES } from './routing-table.queries.js';
import { SHARD_MAP_QUERIES } from './shard-map.queries.js';

/**
 * Query definitions for the built-in kinds that need extra queries, such as `ResolveShard`, beyond
 * the generated get and list queries.
 */
const CODED: readonly KindQueries[] = [INSTANCE_QUERIES, SHARD_MAP_QUERIES, ROUTING_TABLE_QUERIES];

/** Returns the queries that a kind supports, whether it is built in or custom. */
export const queriesForKind = memoizeByObject(
  (kind: KindDeclaration): KindQueries =>
    CODED.find((coded) => coded.kind === kind.kind) ?? derivedQueriesOf(kind),
);
