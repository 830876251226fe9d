import type { KindRules } from './decision.js';
import { INSTANCE_RULES } from './instance.js';
import { RESOURCE_RULES } from './resource.js';
import { ROUTING_TABLE_RULES } from './routing-table.js';
import { SHARD_MAP_RULES } from './shard-map.js';
import { TENANT_RULES } from './tenant.js';

/** The kinds of release 0.1, in which applications could not add their own. */
export const SOURCE_KINDS: readonly KindRules[] = [
  TENANT_RULES,
  RESOURCE_RULES,
  INSTANCE_RULES,
  SHARD_MAP_RULES,
  ROUTING_TABLE_RULES,
];
