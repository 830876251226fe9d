import { createCommandClass } from './classes.js';

// Every built-in command has a class here. metadata-cqrs.module.system.spec.ts fails if one is missing.

export class PlaceTenant extends createCommandClass('PlaceTenant') {}
export class EvictTenant extends createCommandClass('EvictTenant') {}
export class AssignResource extends createCommandClass('AssignResource') {}
export class ReleaseResource extends createCommandClass('ReleaseResource') {}
export class ClaimOwnership extends createCommandClass('ClaimOwnership') {}
export class TransferOwnership extends createCommandClass('TransferOwnership') {}
export class ReleaseOwnership extends createCommandClass('ReleaseOwnership') {}
export class RegisterInstance extends createCommandClass('RegisterInstance') {}
export class DeregisterInstance extends createCommandClass('DeregisterInstance') {}
export class RenewInstances extends createCommandClass('RenewInstances') {}
export class CreateShardMap extends createCommandClass('CreateShardMap') {}
export class SplitShard extends createCommandClass('SplitShard') {}
export class MergeShards extends createCommandClass('MergeShards') {}
export class MoveShard extends createCommandClass('MoveShard') {}
export class DropShardMap extends createCommandClass('DropShardMap') {}
export class PutRoute extends createCommandClass('PutRoute') {}
export class RemoveRoute extends createCommandClass('RemoveRoute') {}
export class Batch extends createCommandClass('Batch') {}
