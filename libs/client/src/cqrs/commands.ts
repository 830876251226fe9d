import { commandNamed } from './classes.js';

// Every built-in command has a class here. cqrs.module.spec.ts fails if one is missing.

export class PlaceTenant extends commandNamed('PlaceTenant') {}
export class EvictTenant extends commandNamed('EvictTenant') {}
export class AssignResource extends commandNamed('AssignResource') {}
export class ReleaseResource extends commandNamed('ReleaseResource') {}
export class ClaimOwnership extends commandNamed('ClaimOwnership') {}
export class TransferOwnership extends commandNamed('TransferOwnership') {}
export class ReleaseOwnership extends commandNamed('ReleaseOwnership') {}
export class RegisterInstance extends commandNamed('RegisterInstance') {}
export class DeregisterInstance extends commandNamed('DeregisterInstance') {}
export class RenewInstances extends commandNamed('RenewInstances') {}
export class CreateShardMap extends commandNamed('CreateShardMap') {}
export class SplitShard extends commandNamed('SplitShard') {}
export class MergeShards extends commandNamed('MergeShards') {}
export class MoveShard extends commandNamed('MoveShard') {}
export class DropShardMap extends commandNamed('DropShardMap') {}
export class PutRoute extends commandNamed('PutRoute') {}
export class RemoveRoute extends commandNamed('RemoveRoute') {}
export class Batch extends commandNamed('Batch') {}
