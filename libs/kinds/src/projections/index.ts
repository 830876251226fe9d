import { instance, resource, tenant } from '../index.js';
import { projectionFor } from './projection.js';
import { RouteProjection } from './routing-table.projection.js';
import { ShardProjection } from './shard-map.projection.js';

/** The projections that maintain the SQL tables of the built-in kinds. */
export const KIND_PROJECTIONS = [
  /* @__PURE__ */ projectionFor(tenant),
  /* @__PURE__ */ projectionFor(resource),
  /* @__PURE__ */ projectionFor(instance),
  ShardProjection,
  RouteProjection,
] as const;

export { projectionFor } from './projection.js';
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
