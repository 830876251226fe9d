import { describe, expect, it } from '@jest/globals';
import { READER_LIMITS } from '@metad/contract';
import { ReaderTable } from '../../../libs/state-machine/src/readers/reader-table.js';
import { start } from './start-readers.js';

const readersOf = (name, length) =>
  Array.from({ length }, (_, at) => ({ kind: 'cell', id: `${name}-${at}`, name, instance: 'pod' }));
/** Lets a job end without `close` more often than any limit allows, and counts its registrations. */
const leak = (table, level, name, namespace = 'prod') =>
  table.apply({ namespace, register: readersOf(name, 4_100) }, 1, 0, level).length;

describe('the limits', () => {
  it('let one name fill its namespace at level 8', () => {
    const table = new ReaderTable();
    expect(['a', 'b'].map((name) => leak(table, 8, name))).toEqual([4_096, 0]);
    const counts = ['b', 'c', 'd', 'e'].map((namespace) => leak(table, 8, 'a', namespace));
    expect(counts).toEqual([4_096, 4_096, 4_096, 0]);
  });

  it('leave room for other names at level 9, in the namespace and in the partition', () => {
    const [inOne, inMany] = [new ReaderTable(), new ReaderTable()];
    expect([...'abcde'].map((name) => leak(inOne, 9, name))).toEqual([
      4_096, 4_096, 4_096, 2_048, 1_024,
    ]);
    const counts = [...'abcdefghi'].map((namespace) => leak(inMany, 9, 'job', namespace));
    expect(counts).toEqual([...Array(7).fill(4_096), 2_048, 1_024]);
  });

  it('count a name correctly after a lapse, a removal and a snapshot', () => {
    const [table, restored] = [new ReaderTable(), new ReaderTable()];
    leak(table, 9, 'job');
    const [first, ...others] = readersOf('job', 3);
    table.apply({ namespace: 'prod', lapse: [first], remove: others }, 2, 0, 9);
    restored.restore(table.capture());
    const register = readersOf('job', 5_000).slice(4_500);
    for (const one of [table, restored])
      expect(one.apply({ namespace: 'prod', register }, 3, 0, 9)).toHaveLength(2);
  });

  it('include the number of closed readers that a partition remembers', () => {
    const [table, close] = [new ReaderTable(), readersOf('job', READER_LIMITS.closedMax + 1)];
    table.apply({ namespace: 'prod', close }, 1, 0, 9);
    const register = close.slice(0, 2);
    expect(table.apply({ namespace: 'prod', register }, 2, 0, 9)).toEqual(['cell/job-0']);
  });
});

describe('at the limit', () => {
  it('a cache without a bound loads and warns, and registers when there is room', async () => {
    const { cluster, clock, warnings, open, wait, forget } = await start();
    leak(cluster.table, cluster.level, 'job');
    await open({ reader: 'job' });
    expect(warnings).toEqual(['READER_NOT_REGISTERED']);
    expect(await wait()).toMatchObject({ covered: [], unnamedWatches: 1 });
    expect(await forget('job')).toMatchObject({ removed: 4_096 });
    await clock.advance(6_000);
    expect(await wait()).toMatchObject({ covered: [{ answered: 1 }], unnamedWatches: 0 });
  });

  it('a cache with a bound serves nothing until there is room', async () => {
    const { cluster, clock, client, finish, forget } = await start();
    leak(cluster.table, cluster.level, 'job');
    const cache = client.cache('tenant', { reader: 'job', maxStaleMs: 3_000 });
    const ready = cache.ready();
    await clock.advance(6_000);
    expect(() => cache.get('t1')).toThrow('metactl reader forget');
    expect(cluster.entries).toEqual([]);
    await forget('job');
    await finish(ready);
    expect(cluster.table.list('prod')).toMatchObject([{ name: 'job' }]);
  });
});

it('registers another name beside one that has leaked, whose missing readers stay', async () => {
  const { cluster, warnings, open, wait } = await start();
  leak(cluster.table, cluster.level, 'job');
  await open({ reader: 'billing', maxStaleMs: 3_000 });
  expect((await wait()).covered).toMatchObject([{ reader: 'billing', answered: 1 }]);
  expect([warnings, cluster.table.list('prod').length]).toEqual([[], 4_097]);
});

describe('readers that close', () => {
  async function openMany() {
    const started = await start();
    const readers = [];
    for (let count = 0; count < 12; count += 1)
      readers.push(await started.open({ reader: 'gateway' }));
    const closeAll = () => started.finish(Promise.all(readers.map(({ client }) => client.close())));
    return { ...started, closeAll };
  }

  it('are removed while a node is frozen', async () => {
    const { cluster, clock, warnings, closeAll } = await openMany();
    cluster.nodes[2].freeze();
    await closeAll();
    expect([warnings, cluster.table.list('prod')]).toEqual([[], []]);
    cluster.nodes[2].thaw();
    await clock.advance(20_000);
    expect(cluster.table.list('prod')).toEqual([]);
  });

  it('are removed after their clients have given up, if the leader was frozen', async () => {
    const { cluster, clock, closeAll } = await openMany();
    cluster.leader.freeze();
    await closeAll();
    expect(cluster.table.list('prod')).toHaveLength(12);
    cluster.leader = cluster.nodes[1];
    await clock.advance(6_000);
    expect(cluster.table.list('prod')).toEqual([]);
  });

  it('are not registered again by a node that thaws under another leader', async () => {
    const { cluster, clock, finish, closeAll } = await openMany();
    const [reader] = cluster.table.list('prod');
    await closeAll();
    cluster.leader = cluster.nodes[1];
    const { readers } = cluster.nodes[2];
    const { length } = cluster.entries;
    readers.attach('prod', reader, { isEnded: () => false, requestReport: () => true });
    await finish(readers.admitCache('prod', reader));
    await clock.advance(20_000);
    expect([cluster.table.list('prod'), cluster.entries.length]).toEqual([[], length]);
  });
});
