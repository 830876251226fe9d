/** The events of the built-in kinds, as classes for `@EventsHandler`. */
import { CommittedEvent, KindEvent } from '@metad/eventsourcing';
import {
  instance,
  resource,
  routingTable,
  shardMap,
  tenant,
  type EventsOf,
  type RoutingTableEvents,
  type ShardMapEvents,
} from '../index.js';

type TenantEvents = EventsOf<typeof tenant>;
type ResourceEvents = EventsOf<typeof resource>;
type InstanceEvents = EventsOf<typeof instance>;

@KindEvent(tenant.kind)
export class TenantPlaced extends CommittedEvent<TenantEvents['TenantPlaced']> {}

@KindEvent(tenant.kind)
export class TenantEvicted extends CommittedEvent<TenantEvents['TenantEvicted']> {}

@KindEvent(resource.kind)
export class ResourceAssigned extends CommittedEvent<ResourceEvents['ResourceAssigned']> {}

@KindEvent(resource.kind)
export class ResourceReleased extends CommittedEvent<ResourceEvents['ResourceReleased']> {}

@KindEvent(resource.kind)
export class OwnershipClaimed extends CommittedEvent<ResourceEvents['OwnershipClaimed']> {}

@KindEvent(resource.kind)
export class OwnershipRenewed extends CommittedEvent<ResourceEvents['OwnershipRenewed']> {}

@KindEvent(resource.kind)
export class OwnershipTransferred extends CommittedEvent<ResourceEvents['OwnershipTransferred']> {}

@KindEvent(resource.kind)
export class OwnershipReleased extends CommittedEvent<ResourceEvents['OwnershipReleased']> {}

@KindEvent(resource.kind)
export class OwnershipExpired extends CommittedEvent<ResourceEvents['OwnershipExpired']> {}

@KindEvent(instance.kind)
export class InstanceRegistered extends CommittedEvent<InstanceEvents['InstanceRegistered']> {}

@KindEvent(instance.kind)
export class InstanceDeregistered extends CommittedEvent<InstanceEvents['InstanceDeregistered']> {}

@KindEvent(instance.kind)
export class InstanceExpired extends CommittedEvent<InstanceEvents['InstanceExpired']> {}

@KindEvent(shardMap.kind)
export class ShardMapCreated extends CommittedEvent<ShardMapEvents['ShardMapCreated']> {}

@KindEvent(shardMap.kind)
export class ShardSplit extends CommittedEvent<ShardMapEvents['ShardSplit']> {}

@KindEvent(shardMap.kind)
export class ShardsMerged extends CommittedEvent<ShardMapEvents['ShardsMerged']> {}

@KindEvent(shardMap.kind)
export class ShardMoved extends CommittedEvent<ShardMapEvents['ShardMoved']> {}

@KindEvent(shardMap.kind)
export class ShardMapDropped extends CommittedEvent<ShardMapEvents['ShardMapDropped']> {}

@KindEvent(routingTable.kind)
export class RoutePut extends CommittedEvent<RoutingTableEvents['RoutePut']> {}

@KindEvent(routingTable.kind)
export class RouteRemoved extends CommittedEvent<RoutingTableEvents['RouteRemoved']> {}
