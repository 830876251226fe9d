import { KindRegistry } from './kind-registry.js';
import { ROUTING_TABLE_KIND } from './routing-table/routing-table.kind.js';
import { INSTANCE_KIND } from './instance.js';
import { SHARD_MAP_KIND } from './shard-map/shard-map.kind.js';
import { kindOf } from './define-kind.js';
import { resource, tenant } from '../index.js';

/** The kinds that every cluster has. */
export const KINDS = new KindRegistry([
  kindOf(tenant),
  kindOf(resource),
  INSTANCE_KIND,
  SHARD_MAP_KIND,
  ROUTING_TABLE_KIND,
]);

export { BATCH, checkCommand, checkSetRecord } from './check-command.js';
export { SET_RECORD } from './declared/set-record.js';
export type { CheckedCommand, CheckedStep } from './check-command.js';
export { KindRegistry } from './kind-registry.js';
export type { RegisteredCommand } from './kind-registry.js';
export type { KindDefinition, Routing } from './kind.js';
export { kindOf } from './define-kind.js';
export { wholeRecord } from './declared/whole-record.js';
export { UniqueValues } from './declared/unique-values.js';
export { readKind, readNewKind } from './dynamic/read-kind.js';
export { AppliedKinds, changeSince, stateAfter } from './dynamic/applied-kinds.js';
export { differences, isNarrower, lastingFaults } from './dynamic/kind-changes.js';
export type {
  AppliedKind,
  KindsChange,
  KindsState,
  OffendingRecord,
  RefusedChange,
  Written,
} from './dynamic/applied-kinds.js';
