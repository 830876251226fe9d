import { eventNamed } from './classes.js';

// Every built-in event has a class here. cqrs.module.spec.ts fails if one is missing.

export class TenantPlaced extends eventNamed('TenantPlaced') {}
export class TenantEvicted extends eventNamed('TenantEvicted') {}
export class ResourceAssigned extends eventNamed('ResourceAssigned') {}
export class ResourceReleased extends eventNamed('ResourceReleased') {}
export class OwnershipClaimed extends eventNamed('OwnershipClaimed') {}
export class OwnershipRenewed extends eventNamed('OwnershipRenewed') {}
export class OwnershipTransferred extends eventNamed('OwnershipTransferred') {}
export class OwnershipReleased extends eventNamed('OwnershipReleased') {}
export class OwnershipExpired extends eventNamed('OwnershipExpired') {}
export class InstanceRegistered extends eventNamed('InstanceRegistered') {}
export class InstanceDeregistered extends eventNamed('InstanceDeregistered') {}
export class InstanceExpired extends eventNamed('InstanceExpired') {}
export class ShardMapCreated extends eventNamed('ShardMapCreated') {}
export class ShardSplit extends eventNamed('ShardSplit') {}
export class ShardsMerged extends eventNamed('ShardsMerged') {}
export class ShardMoved extends eventNamed('ShardMoved') {}
export class ShardMapDropped extends eventNamed('ShardMapDropped') {}
export class RoutePut extends eventNamed('RoutePut') {}
export class RouteRemoved extends eventNamed('RouteRemoved') {}
