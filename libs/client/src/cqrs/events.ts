import { createEventClass } from './classes.js';

// Every built-in event has a class here. metadata-cqrs.module.system.spec.ts fails if one is missing.

export class TenantPlaced extends createEventClass('TenantPlaced') {}
export class TenantEvicted extends createEventClass('TenantEvicted') {}
export class ResourceAssigned extends createEventClass('ResourceAssigned') {}
export class ResourceReleased extends createEventClass('ResourceReleased') {}
export class OwnershipClaimed extends createEventClass('OwnershipClaimed') {}
export class OwnershipRenewed extends createEventClass('OwnershipRenewed') {}
export class OwnershipTransferred extends createEventClass('OwnershipTransferred') {}
export class OwnershipReleased extends createEventClass('OwnershipReleased') {}
export class OwnershipExpired extends createEventClass('OwnershipExpired') {}
export class InstanceRegistered extends createEventClass('InstanceRegistered') {}
export class InstanceDeregistered extends createEventClass('InstanceDeregistered') {}
export class InstanceExpired extends createEventClass('InstanceExpired') {}
export class ShardMapCreated extends createEventClass('ShardMapCreated') {}
export class ShardSplit extends createEventClass('ShardSplit') {}
export class ShardsMerged extends createEventClass('ShardsMerged') {}
export class ShardMoved extends createEventClass('ShardMoved') {}
export class ShardMapDropped extends createEventClass('ShardMapDropped') {}
export class RoutePut extends createEventClass('RoutePut') {}
export class RouteRemoved extends createEventClass('RouteRemoved') {}
