/**
 * Loads all placements in a new process, as a router does at its start. The arguments are the store,
 * its URL and the number of caches. The process connects, reports that, and loads on a message.
 */
import { once } from 'node:events';
import { MetadClient } from '@metad/client';
import { connectEtcdPlacements } from '../peers/etcd/placements.js';
import { namespace, placementKind } from '../peers/metad/records.js';

export interface CacheLoad {
  readonly ms: number;
  readonly cpuMs: number;
  /** The number of records in each cache. */
  readonly sizes: readonly number[];
}

async function connectMetad(servers: string): Promise<() => Promise<number>> {
  const client = await MetadClient.connect({ servers, namespace });
  return async () => {
    const cache = client.kind(placementKind).cache();
    await cache.ready();
    void cache.close();
    return cache.size;
  };
}

async function connectEtcd(url: string): Promise<() => Promise<number>> {
  const etcd = await connectEtcdPlacements(url);
  return async () => (await etcd.load()).size;
}

const [store, url = '', count] = process.argv.slice(2);
process.once('disconnect', () => process.exit());
const load = await (store === 'etcd' ? connectEtcd : connectMetad)(url);
process.send?.('connected');
await once(process, 'message');
const [startedAt, cpuBefore] = [performance.now(), process.cpuUsage()];
const sizes = await Promise.all(Array.from({ length: Number(count) }, load));
const { user, system } = process.cpuUsage(cpuBefore);
const ms = performance.now() - startedAt;
process.send?.({ ms, cpuMs: (user + system) / 1_000, sizes } satisfies CacheLoad);
