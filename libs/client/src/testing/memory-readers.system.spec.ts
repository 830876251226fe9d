import { afterEach, beforeEach, expect, it, jest } from '@jest/globals';
import { MetadClient, TenantKind } from '../index.js';
import { MemoryMetad } from './index.js';

let memory: MemoryMetad;
let client: MetadClient;

// No timer fires unless a test advances it, so a wait that needs one hangs.
beforeEach(async () => {
  jest.useFakeTimers({ doNotFake: ['queueMicrotask', 'nextTick', 'setImmediate'] });
  memory = new MemoryMetad({ gathered: 'gathered' });
  client = await memory.client('prod');
});
afterEach(async () => {
  await memory.close();
  jest.useRealTimers();
});

const put = (cell) => client.kind(TenantKind).put({ tenantId: 'acme', cell });

async function waitOneSecond(options = {}) {
  const wait = client.waitForReaders('tenant', { timeoutMs: 1_000, ...options });
  const outcome = wait.catch((error) => error);
  await jest.advanceTimersByTimeAsync(1_000);
  return outcome;
}

it.each([
  { namespace: 'prod', watchKinds: false },
  { namespace: 'gathered', watchKinds: true },
])('ends a wait for healthy readers without a timer, with %j', async (options) => {
  const tenants = (await memory.client(options)).kind(TenantKind);
  const caches = [
    tenants.cache({ reader: 'billing', maxStaleMs: 3_000 }),
    tenants.cache({ reader: 'gateway' }),
    tenants.cache({ reader: 'gateway', filter: { id: 'globex' } }),
    tenants.cache(),
    tenants.in('other').cache({ reader: 'stranger' }),
  ];
  await Promise.all(caches.map((cache) => cache.ready()));
  const { position } = await tenants.put({ tenantId: 'acme', cell: 'eu-1' });
  expect(await tenants.waitForReaders({ position, expect: ['billing'] })).toMatchObject({
    covered: [
      { reader: 'billing', answered: 1, expired: 0 },
      { reader: 'gateway', answered: 2, expired: 0 },
    ],
    unnamedWatches: 1,
  });
  await memory.advance(3_600_000);
  await tenants.put({ tenantId: 'acme', cell: 'eu-2' });
  await Promise.all([tenants.waitForReaders(), tenants.waitForReaders()]);
  expect(caches[0].get('acme').data.cell).toBe('eu-2');
});

it('needs no timer for more writes than a watch can have in flight, and leaves none', async () => {
  const tenants = client.kind(TenantKind);
  const cache = tenants.cache({ reader: 'billing', maxStaleMs: 3_000 });
  await cache.ready();
  const ids = Array.from({ length: 1_000 }, (_, at) => `t${at}`);
  await Promise.all(ids.map((tenantId) => tenants.put({ tenantId, cell: 'eu-1' })));
  await tenants.waitForReaders();
  expect(cache.size).toBe(ids.length);
  await memory.close();
  expect(jest.getTimerCount()).toBe(0);
});

it('gives a watch the write that directly follows its creation', async () => {
  const watch = client.watch({ kind: 'tenant' });
  await put('eu-1');
  expect((await watch[Symbol.asyncIterator]().next()).value).toMatchObject({ id: 'acme' });
});

it('names a reader whose onChange has not ended, and a name without a reader', async () => {
  let end;
  const onChange = (): unknown => new Promise((resolve) => (end = resolve));
  await client.cache('tenant', { reader: 'billing', instance: 'pod-1', onChange }).ready();
  await put('eu-1');
  expect((await waitOneSecond({ expect: ['gateway'] })).message).toMatch(
    /billing pod-1\/\w+ is behind; no reader is registered as gateway$/,
  );
  end();
  expect(await client.waitForReaders('tenant')).toMatchObject({ done: true });
});

it('misses a reader without a connection until its successor has registered', async () => {
  const { connection, clock } = memory.wire;
  const options = { reader: 'billing', instance: 'pod-1' };
  const killed = await MetadClient.over(connection, { namespace: 'prod', clock });
  await killed.cache('tenant', options).ready();
  connection.cut();
  await put('eu-1');
  expect((await waitOneSecond()).message).toMatch(/billing pod-1\/\w+ is missing$/);
  await client.cache('tenant', options).ready();
  expect((await client.waitForReaders('tenant')).covered).toMatchObject([{ answered: 1 }]);
});

it('keeps no registration of a cache that was closed while it opened', async () => {
  await client.cache('tenant', { reader: 'billing' }).close();
  expect(await waitOneSecond()).toMatchObject({ done: true, covered: [] });
});

it.each([
  ['tennant', {}, 'kind'],
  ['tenant', { position: 'yesterday' }, 'position'],
  ['tenant', { expect: 'billing' }, 'expect'],
])('rejects a wait for %s with %j', async (kind, options, field) => {
  await expect(client.waitForReaders(kind, options)).rejects.toThrow(field);
});
