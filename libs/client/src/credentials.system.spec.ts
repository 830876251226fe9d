// Applications log clients, handles, contexts and errors, with loggers that follow every property.
import { inspect } from 'node:util';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient, TenantKind } from './index.js';
import { MemoryMetad } from './testing/index.js';

const secret = 'open-sesame';
const memory = new MemoryMetad();
let client;

beforeAll(async () => {
  const { connection, clock } = memory.wire;
  // A NATS connection and its subscriptions lead to its options.
  const subscribe = connection.subscribe.bind(connection);
  Object.assign(connection, {
    options: { pass: secret },
    subscribe: (...parameters) => Object.assign(subscribe(...parameters), { connection }),
  });
  client = await MetadClient.over(connection, {
    namespace: 'prod',
    clock,
    connection,
    servers: `nats://app:${secret}@127.0.0.1:4222`,
    nats: { token: secret },
  });
  await client.command('PlaceTenant', { tenantId: 'acme', cell: 'a' });
  const shards = [{ shardId: 's1', start: '', end: '', node: 'a' }];
  await client.command('CreateShardMap', { map: 'm', keyspace: 'range', shards });
});
afterAll(async () => {
  await client.close();
  await memory.close();
});

const whenReady = async (handle) => (await handle.ready(), handle);

/** Resolves with the handle that `start` returns, and with the arguments of its handler. */
const withArguments = (start) =>
  new Promise((resolve) => {
    const handle = start((...given) => resolve([handle, ...given]));
  });

it.each([
  ['a client', () => client],
  ['a kind handle', () => client.kind(TenantKind)],
  ['a watch', () => client.watch()],
  ['a cache', () => whenReady(client.cache('tenant', { reader: 'gateway', maxStaleMs: 60_000 }))],
  ['a router', () => whenReady(client.shardRouter('m'))],
  ['a lock', async () => [await client.tryLock('job')].map((lock) => (void lock.release(), lock))],
  [
    'a registration',
    () => client.register({ service: 's', instanceId: 'i', address: 'h', port: 1 }),
  ],
  ['an election', () => withArguments((handler) => client.elect('leader', {}, handler))],
  [
    'a shard worker',
    () =>
      withArguments((handler) => client.shards({ map: 'm', service: 'w', instance: 'i' }, handler)),
  ],
  [
    'a reconciler and its context',
    () => withArguments((reconcile) => client.reconcile(TenantKind, { name: 'r' }, { reconcile })),
  ],
  ['an error', () => client.command('PlaceTenant', {}).catch((error) => error)],
])('%s shows no credential, and can be serialized', async (_title, create) => {
  const value = await create();
  const everything = { depth: null, showHidden: true, customInspect: false, maxArrayLength: null };
  expect(inspect(value, everything).includes(secret)).toBe(false);
  expect(JSON.stringify(value)).not.toContain(secret);
});
