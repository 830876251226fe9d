/**
 * Resolves keys to shards and requests to routes. The server's queries and the client's routers both
 * use this entry point, so they give the same result for the same version of a record.
 */
export { compareShardBounds, HASH_KEYSPACE_END, isEndAfterStart } from './keyspace.js';
export { resolveRouteInRecord, resolveShardInRecord } from './resolve-in-record.js';
export type { ResolvedRoute, ResolvedShard } from './resolve-in-record.js';
export type { RequestToRoute } from './route-match.js';
