import {
  instanceKindDeclaration,
  lockKindDeclaration,
  resourceKindDeclaration,
  tenantKindDeclaration,
} from '../index.js';
import { createKindProjectionClass } from './projection.js';
import { RouteProjection } from './route.projection.js';
import { ShardProjection } from './shard.projection.js';

/** The projections that maintain the SQL tables of the built-in kinds. */
export const KIND_PROJECTIONS = [
  /* @__PURE__ */ createKindProjectionClass(tenantKindDeclaration),
  /* @__PURE__ */ createKindProjectionClass(resourceKindDeclaration),
  /* @__PURE__ */ createKindProjectionClass(instanceKindDeclaration),
  ShardProjection,
  RouteProjection,
] as const;

/** The projection that maintains the SQL table of held locks. */
export const LockProjection = /* @__PURE__ */ createKindProjectionClass(lockKindDeclaration);

export { createKindProjectionClass } from './projection.js';
export {
  InstanceDeregistered,
  InstanceExpired,
  InstanceRegistered,
  OwnershipClaimed,
  OwnershipExpired,
  OwnershipReleased,
  OwnershipRenewed,
  OwnershipTransferred,
  ResourceAssigned,
  ResourceReleased,
  RoutePut,
  RouteRemoved,
  ShardMapCreated,
  ShardMapDropped,
  ShardMoved,
  ShardSplit,
  ShardsMerged,
  TenantEvicted,
  TenantPlaced,
} from './built-in-events.js';
export { addsComputedField, createAppliedKindProjectionClass } from './applied-kind-projection.js';
