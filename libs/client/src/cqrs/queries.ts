import { createQueryClass } from './classes.js';

// Every built-in query has a class here. metadata-cqrs.module.system.spec.ts fails if one is missing.

export class Browse extends createQueryClass('Browse') {}
export class BatchesSince extends createQueryClass('BatchesSince') {}
export class ChangedSince extends createQueryClass('ChangedSince') {}
export class CountBy extends createQueryClass('CountBy') {}
export class Facets extends createQueryClass('Facets') {}
export class GetAsOf extends createQueryClass('GetAsOf') {}
export class GetCommandOutcome extends createQueryClass('GetCommandOutcome') {}
export class GetHistory extends createQueryClass('GetHistory') {}
export class GetInstance extends createQueryClass('GetInstance') {}
export class GetResource extends createQueryClass('GetResource') {}
export class GetRoutingTable extends createQueryClass('GetRoutingTable') {}
export class GetShardMap extends createQueryClass('GetShardMap') {}
export class GetTenant extends createQueryClass('GetTenant') {}
export class ListInstances extends createQueryClass('ListInstances') {}
export class ListResources extends createQueryClass('ListResources') {}
export class ListRoutes extends createQueryClass('ListRoutes') {}
export class ListServices extends createQueryClass('ListServices') {}
export class ListShards extends createQueryClass('ListShards') {}
export class ListTenants extends createQueryClass('ListTenants') {}
export class ResolveRoute extends createQueryClass('ResolveRoute') {}
export class ResolveShard extends createQueryClass('ResolveShard') {}
