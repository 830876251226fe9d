import { beforeEach, describe, expect, it } from '@jest/globals';
import { ReadEventsQuery } from '../query/queries.js';
import { applyTestKind, GPU_POOL_TEST_KIND } from '../consensus/kinds/testing/applied.js';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { WatchTestNode, type TestWatchConsumer } from './testing/watched-node.js';

let log: FakeWatchLog;
let node: WatchTestNode;

beforeEach(() => {
  log = new FakeWatchLog(2);
  node = new WatchTestNode(log);
});

const pool = (partition: number, name: string, value: object) =>
  log.append(partition, { kind: 'gpu-pool', key: `eu/${name}`, value: { pool: name, ...value } });

async function seenBy(consumer: TestWatchConsumer): Promise<unknown[]> {
  await node.settle();
  return consumer.all('change', 'id');
}

describe('a watch that was open when a kind was applied', () => {
  it('receives events of the new kind if its filter names no kind', async () => {
    const all = node.watch('now');
    applyTestKind(node.kinds, GPU_POOL_TEST_KIND);
    pool(1, 'a', {});
    expect(await seenBy(all)).toEqual(['eu/a']);
  });

  it('receives the events of the new kind that match its field filters', async () => {
    const ofNode = node.watch('now', { node: 'n1' });
    applyTestKind(node.kinds, GPU_POOL_TEST_KIND);
    pool(1, 'a', { node: 'n1' });
    pool(1, 'b', { node: 'n2' });
    pool(1, 'b', { node: 'n1' });
    expect(await seenBy(ofNode)).toEqual(['eu/a', 'eu/b']);
  });

  it('follows the partitions in which the new kind can be stored', async () => {
    const ofTenant = node.watch('now', { tenantId: 'acme' });
    const positions = () => ofTenant.watcher && node.sessions.positionOf(ofTenant.watcher);
    expect(positions()).toBe('m1.aa.1.0');
    applyTestKind(node.kinds, {
      ...GPU_POOL_TEST_KIND,
      fields: { ...GPU_POOL_TEST_KIND.fields, tenantId: { type: 'id' } },
    });
    expect(positions()).toBe('m1.aa.1.0,2.0');
    pool(2, 'a', { tenantId: 'acme' });
    expect(await seenBy(ofTenant)).toEqual(['eu/a']);
  });

  it('receives the last events of a kind that has been removed', async () => {
    applyTestKind(node.kinds, GPU_POOL_TEST_KIND);
    const ofNode = node.watch('now', { kind: 'gpu-pool', node: 'n1' });
    pool(1, 'a', { node: 'n1' });
    await node.settle();
    node.kinds.learn({ kinds: { generation: 2, applied: [] } });
    log.append(1, { kind: 'gpu-pool', key: 'eu/a', value: null });
    expect(await seenBy(ofNode)).toEqual(['eu/a', 'eu/a']);
  });
});

describe('a watch of an applied kind', () => {
  it('can be filtered by any field of the kind', async () => {
    applyTestKind(node.kinds, GPU_POOL_TEST_KIND);
    const value = { region: 'eu', size: 8, state: 'ready', labels: { tier: 'hot' } };
    pool(1, 'a', value);
    pool(1, 'b', { ...value, size: 9, state: 'building', labels: {} });
    for (const filter of [{ size: 8 }, { size: '8' }, { state: 'ready' }, { label: 'tier=hot' }]) {
      const watch = node.watch('m1.aa.1.0,2.0', { kind: 'gpu-pool', ...filter });
      expect(await seenBy(watch)).toEqual(['eu/a']);
    }
    const params = { after: 'm1.aa.1.0,2.0', filter: { id: 'eu/b' } };
    const { items = [] } = await node.catchup.execute(new ReadEventsQuery('prod', { params }));
    expect(items.map(({ id }) => id)).toEqual(['eu/b']);
  });

  it('is rejected while the kind is unknown', () => {
    expect(() => node.watch('now', { kind: 'gpu-pool' })).toThrow(/kind must be one of tenant/);
    applyTestKind(node.kinds, GPU_POOL_TEST_KIND);
    expect(() => node.watch('now', { kind: 'gpu-pool', colour: 'red' })).toThrow(/of gpu-pool/);
  });
});
