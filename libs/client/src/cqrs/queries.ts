import { queryNamed } from './classes.js';

// Every built-in query has a class here. cqrs.module.spec.ts fails if one is missing.

export class Browse extends queryNamed('Browse') {}
export class ChangedSince extends queryNamed('ChangedSince') {}
export class CountBy extends queryNamed('CountBy') {}
export class Facets extends queryNamed('Facets') {}
export class GetAsOf extends queryNamed('GetAsOf') {}
export class GetCommandOutcome extends queryNamed('GetCommandOutcome') {}
export class GetHistory extends queryNamed('GetHistory') {}
export class GetInstance extends queryNamed('GetInstance') {}
export class GetResource extends queryNamed('GetResource') {}
export class GetRoutingTable extends queryNamed('GetRoutingTable') {}
export class GetShardMap extends queryNamed('GetShardMap') {}
export class GetTenant extends queryNamed('GetTenant') {}
export class ListInstances extends queryNamed('ListInstances') {}
export class ListResources extends queryNamed('ListResources') {}
export class ListRoutes extends queryNamed('ListRoutes') {}
export class ListServices extends queryNamed('ListServices') {}
export class ListShards extends queryNamed('ListShards') {}
export class ListTenants extends queryNamed('ListTenants') {}
export class ResolveRoute extends queryNamed('ResolveRoute') {}
export class ResolveShard extends queryNamed('ResolveShard') {}
