import { afterEach, beforeEach, expect, it } from '@jest/globals';
import { eventually } from '../../../../test/fixtures/eventually.js';
import { MetadClient } from '../metad-client.js';
import { MemoryMetad } from '../testing/index.js';

let metad, connection, client, warnings: string[];

beforeEach(async () => {
  warnings = [];
  metad = new MemoryMetad({ gathered: 'none' });
  connection = metad.wire.connection;
  const onWarning = ({ code, message }) => warnings.push(`${code} ${message}`);
  client = await MetadClient.over(connection, { namespace: 'prod', onWarning });
});
afterEach(async () => {
  await client.close();
  await metad.close();
});

it.each([
  ['get', (cache) => cache.get('acme'), null],
  ['by', (cache) => cache.by('cell', 'a'), []],
  ['all', (cache) => [...cache.all()], []],
  ['size', (cache) => cache.size, 0],
])('%s finds nothing before the cache has loaded, and warns once', (_name, read, nothing) => {
  const cache = client.cache('tenant', { indexes: { cell: ({ data }) => data.cell } });
  expect([read(cache), read(cache)]).toEqual([nothing, nothing]);
  expect(warnings).toEqual([
    expect.stringMatching(/^CACHE_NOT_LOADED the cache of tenant in prod was read before/),
  ]);
});

it('does not warn of a read that throws, or of an absent record', async () => {
  expect(() => client.cache('tenant', { maxStaleMs: 2_000 }).get('acme')).toThrow('confirmed');
  expect(() => client.shardRouter('jobs').resolve('a')).toThrow('has not loaded');
  const cache = client.cache('tenant');
  await cache.ready();
  expect([cache.get('acme'), warnings]).toEqual([null, []]);
});

it('warns of a failure to load only if nobody waits for it', async () => {
  connection.forbidden.add('metad.v1.watch.prod');
  await expect(client.cache('tenant').ready()).rejects.toMatchObject({ code: 'FORBIDDEN' });
  expect(warnings).toEqual([]);
  await client.cache('tenant').ended();
  expect(warnings).toEqual([expect.stringMatching(/will never load .* metad.v1.watch.prod$/)]);
});

it.each([
  ['a cache', (options) => client.cache('tenant', options).ready()],
  ['a router', (options) => client.shardRouter('jobs', options).ready()],
  [
    'a watch',
    (options) => {
      const watch = client.watch({}, { ...options, from: 'snapshot' });
      return watch[Symbol.asyncIterator]().next();
    },
  ],
])('%s with retryDenied warns, and loads once the broker allows it', async (_name, load) => {
  connection.forbidden.add('metad.v1.watch.prod');
  const loaded = load({ retryDenied: true });
  await eventually('the denial is reported', () => warnings.length > 0);
  connection.forbidden.clear();
  await loaded;
  expect(warnings).toEqual([expect.stringMatching(/^BROKER_DENIED .* metad.v1.watch.prod,/)]);
});

it('does not retry what a node rejects, even with retryDenied', async () => {
  const cache = client.cache('no-such-kind', { retryDenied: true });
  await expect(cache.ready()).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
});
