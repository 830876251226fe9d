import { expect, it } from '@jest/globals';
import { start } from './start-readers.js';

it('says whom a wait has covered, and writes no entry for idle readers', async () => {
  const { cluster, clock, open, wait, list } = await start();
  for (const options of [{ reader: 'billing', maxStaleMs: 3_000 }, { reader: 'billing' }, {}])
    await open(options);
  await clock.advance(60_000);
  expect(cluster.entries).toHaveLength(2);
  expect(await list()).toMatchObject([{ state: 'current' }, { state: 'current' }]);
  expect(await wait({ expect: ['billing'] })).toMatchObject({
    covered: [{ reader: 'billing', answered: 2, expired: 0 }],
    unnamedWatches: 1,
  });
  await expect(wait({ expect: ['gateway'] })).rejects.toThrow('no reader is registered as gateway');
});

it('also waits for the partitions that a position omits', async () => {
  const { cluster, open, wait } = await start();
  const { kill } = await open({ reader: 'gateway' });
  const { position } = cluster.write(2);
  await wait({ position });
  kill();
  await expect(wait({ position })).rejects.toThrow('is missing');
});

it('shows no id with which another client could remove a reader', async () => {
  const { cluster, finish, open, list } = await start();
  await open({ reader: 'gateway' });
  const id = (await list())[0].instance.split('/')[1];
  await finish(cluster.leader.readers.unregister('prod', { kind: 'tenant', id }));
  expect(await list()).toHaveLength(1);
});

it('does not accept a lapsed reader as an expected one', async () => {
  const { open, wait, forget } = await start();
  (await open({ reader: 'billing', maxStaleMs: 3_000 })).kill();
  await forget('billing');
  await expect(wait({ expect: ['billing'], timeoutMs: 1_000 })).rejects.toThrow('no reader is');
});

it('outwaits a killed reader with a bound, which then goes away', async () => {
  const { clock, open, wait, list } = await start();
  (await open({ reader: 'billing', maxStaleMs: 3_000 })).kill();
  await expect(wait({ timeoutMs: 3_000 })).rejects.toThrow(/billing \S+ is missing/);
  expect((await wait()).covered).toEqual([{ reader: 'billing', answered: 0, expired: 1 }]);
  await clock.advance(30_000);
  expect(await list()).toEqual([]);
});

it('keeps a killed reader without a bound until it is forgotten', async () => {
  const { clock, open, wait, list, forget } = await start();
  (await open({ reader: 'gateway' })).kill();
  await open({ reader: 'gateway' });
  await clock.advance(60_000);
  await expect(wait()).rejects.toMatchObject({
    code: 'DEADLINE_EXCEEDED',
    details: { pending: [{ reader: 'gateway', state: 'missing' }] },
  });
  const [{ instance, behindMs }] = await list();
  expect(behindMs).toBeGreaterThan(50_000);
  await expect(forget('gateway', 'other')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  expect(await forget('gateway', instance)).toEqual({ removed: 1, lapsed: 0 });
  expect((await wait()).covered).toMatchObject([{ answered: 1 }]);
});

it('lets a successor replace only a missing reader without a bound', async () => {
  const { open, wait } = await start();
  const options = { reader: 'gateway', instance: 'pod-7' };
  const earlier = [await open(options), await open({ ...options, maxStaleMs: 3_000 })];
  await open(options);
  expect((await wait()).covered).toMatchObject([{ answered: 3 }]);
  for (const { kill } of earlier) kill();
  expect((await wait()).covered).toMatchObject([{ answered: 1, expired: 1 }]);
});

it('reports a reader as behind while a call of onChange has not ended', async () => {
  const { open, wait, list } = await start();
  let end;
  const call = new Promise((resolve) => (end = resolve));
  await open({ reader: 'billing', onChange: () => call });
  await expect(wait()).rejects.toThrow(/billing \S+ is behind/);
  expect(await list()).toMatchObject([{ state: 'behind' }]);
  end();
  expect((await wait()).done).toBe(true);
});

it.each(['cache', 'client'])(
  'removes a reader whose %s closes, and fails its reads',
  async (what) => {
    const { clock, finish, open, list } = await start();
    const reader = await open({ reader: 'billing' });
    await finish(reader[what].close());
    expect(() => reader.cache.get('t1')).toThrow('the named cache is closed');
    await clock.advance(10_000);
    expect(await list()).toEqual([]);
  },
);

it('loads a reader without a bound while it cannot be registered', async () => {
  const { cluster, clock, open, list } = await start();
  cluster.leader.isCutOff = true;
  await open({ reader: 'gateway' });
  cluster.leader.isCutOff = false;
  await clock.advance(6_000);
  expect(await list()).toMatchObject([{ reader: 'gateway' }]);
});

it('gives readers time to register after a restore or an upgrade', async () => {
  const { cluster, clock, open, wait } = await start();
  await open({ reader: 'billing', maxStaleMs: 3_000 });
  cluster.registeringSince = clock.monotonic();
  await expect(wait()).rejects.toThrow('s to register');
  expect((await wait({ assumeBoundMs: 3_000 })).covered).toMatchObject([{ answered: 1 }]);
});

it('rejects invalid readers and waits', async () => {
  const { client, finish, wait } = await start();
  expect(() => client.in('_all').cache('tenant', { reader: 'a' })).toThrow('single namespace');
  expect(() => client.cache('tenant', { reader: 'a b' })).toThrow('reader must');
  expect(() => client.cache('tenant', { reader: 'a', instance: 'a/b' })).toThrow('instance must');
  await expect(finish(client.waitForReaders('tenants'))).rejects.toThrow('tenant');
  await expect(wait({ position: 'm1.bb.1.1' })).rejects.toMatchObject({
    code: 'INCARNATION_CHANGED',
  });
});
