import { afterEach, expect, it } from '@jest/globals';
import { eventually } from '../../../../test/fixtures/eventually.js';
import { MetadClient } from '../metad-client.js';
import { MemoryMetad } from '../testing/index.js';

const placement = {
  kind: 'placement',
  about: 'Cells of tenants',
  key: ['name'],
  fields: { cell: { type: 'text' } },
};
const withField = (field: object) => ({
  ...placement,
  fields: { ...placement.fields, tier: { type: 'text', ...field } },
});

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

async function startCache() {
  const metad = new MemoryMetad({ kinds: [placement], gathered: 'none' });
  const writer = await metad.client('prod');
  const place = (name) => writer.command('PutPlacement', { name, cell: 'eu-1' });
  await place('acme');
  const { connection, ...wire } = metad.wire;
  const client = await MetadClient.over(connection, { ...wire, namespace: 'prod' });
  cleanups.push(
    () => client.close(),
    () => metad.close(),
  );
  const changes: unknown[] = [];
  const onChange = (record, before) => changes.push([record.data, before?.data]);
  const cache: any = client.cache('placement' as never, { onChange });
  await cache.ready();
  return { metad, connection, client, cache, changes, place };
}

it.each([false, true])(
  'a cache shows a new default (disconnected meanwhile: %s)',
  async (isCut) => {
    const { metad, connection, cache, changes } = await startCache();
    if (isCut) connection.cut();
    await metad.applyKind(withField({ default: 'basic' }));
    if (isCut) connection.restore();
    await eventually('the cache has the default', () => cache.get('acme').data.tier === 'basic');
    const before = { name: 'acme', cell: 'eu-1' };
    expect(changes).toEqual([[{ ...before, tier: 'basic' }, before]]);
  },
);

it('a cache does not reload for a change that leaves the defaults alone', async () => {
  const { metad, connection, cache, place } = await startCache();
  const loaded = cache.get('acme');
  await metad.applyKind(withField({ optional: true }));
  connection.cut();
  await place('zeta');
  connection.restore();
  await eventually('the cache has resumed', () => cache.size === 2);
  expect(cache.get('acme')).toBe(loaded);
});

it('an event from before a field shows its first default, also to a filter', async () => {
  const { metad, client } = await startCache();
  for (const value of ['basic', 'gold']) await metad.applyKind(withField({ default: value }));
  const declaration: any = {
    ...withField({ default: 'gold' }),
    keepUnknownFields: true,
    events: { PlacementChanged: 'put' },
  };
  const filter = { kind: 'placement', tier: 'basic' };
  const watch = client.watch(filter, { from: 'base', declaration })[Symbol.asyncIterator]();
  expect((await watch.next()).value.event).toBe('snapshot-end');
  const { value } = await watch.next();
  const data = { name: 'acme', cell: 'eu-1', tier: 'basic' };
  expect(value).toMatchObject({ data, record: { data } });
  expect(value).not.toHaveProperty('before');
  await watch.return();
});

it('only a watch with watchDefaults restarts', async () => {
  const { metad, client, place } = await startCache();
  const [plain, asking] = [{}, { watchDefaults: true }].map((options) =>
    client.watch({ kind: 'placement' }, { ...options, from: 'snapshot' })[Symbol.asyncIterator](),
  );
  for (const event of ['snapshot', 'snapshot-end'])
    for (const watch of [plain, asking])
      expect((await watch.next()).value).toMatchObject({ event });
  await metad.applyKind(withField({ default: 'basic' }));
  await place('second');
  expect((await plain.next()).value).toMatchObject({ event: 'change', id: 'second' });
  expect((await asking.next()).value).toEqual({ event: 'restart', reason: 'DEFAULTS_CHANGED' });
});
