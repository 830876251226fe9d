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

const notReached = (text) =>
  expect.objectContaining({ code: 'POSITION_NOT_REACHED', message: expect.stringMatching(text) });

it.each([
  ['get', (cache) => cache.get('acme'), null],
  ['by', (cache) => cache.by('cell', 'a'), []],
  ['all', (cache) => [...cache.all()], []],
  ['size', (cache) => cache.size, 0],
])('%s throws until the cache has loaded', async (_name, read, nothing) => {
  const cache = client.cache('tenant', { indexes: { cell: ({ data }) => data.cell } });
  expect(() => read(cache)).toThrow(notReached(/tenant in prod has not loaded .* await ready/));
  await cache.ready();
  expect([read(cache), warnings]).toEqual([nothing, []]);
});

it('get needs a namespace that the cache covers', async () => {
  await client.command('PlaceTenant', { tenantId: 'acme', cell: 'a' });
  const [all, own] = [client.in('_all').cache('tenant'), client.cache('tenant')];
  await Promise.all([all.ready(), own.ready()]);
  expect(() => all.get('acme')).toThrow('call get(id, namespace)');
  expect(() => own.get('acme', 'staging')).toThrow('this is the cache of tenant in prod');
  expect([all.get('acme', 'prod').id, own.get('acme', 'prod').id]).toEqual(['acme', 'acme']);
  expect(all.get('acme', 'staging')).toBeNull();
});

it('reports a failure to load to ready(), or else to onError, and names it in reads', async () => {
  const errors = [];
  const options = { onError: ({ code }) => errors.push(code) };
  await client.cache('no-such-kind', options).ended();
  connection.forbidden.add('metad.v1.watch.prod');
  const cache = client.cache('tenant', options);
  await expect(cache.ready()).rejects.toMatchObject({ code: 'FORBIDDEN' });
  expect(() => cache.size).toThrow(notReached(/will never load .* metad.v1.watch.prod/));
  expect([errors, warnings]).toEqual([['INVALID_ARGUMENT'], []]);
});

it('keeps trying a denied first load for which nobody waits', async () => {
  connection.forbidden.add('metad.v1.watch.prod');
  const cache = client.cache('tenant');
  await eventually('the denial is reported', () => warnings.length > 0);
  connection.forbidden.clear();
  await eventually('the cache has loaded', () => cache.standing().ready);
});

it('follows again after a permission was missing during a reconnection', async () => {
  const cache = client.cache('tenant');
  await cache.ready();
  connection.forbidden.add('metad.v1.watch.prod');
  await metad.restore();
  await eventually('the denial is reported', () => warnings.length > 0);
  await client.command('PlaceTenant', { tenantId: 'acme', cell: 'a' });
  connection.forbidden.clear();
  await eventually('the cache has the write', () => cache.get('acme'));
  expect(warnings).toEqual([expect.stringMatching(/^BROKER_DENIED/)]);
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
