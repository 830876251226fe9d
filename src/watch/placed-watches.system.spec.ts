import { describe, expect, it } from '@jest/globals';
import { parseLogPosition } from '@metad/contract';
import { asPartitionId, seededRandom } from '@metad/foundation';
import { assigned, placed } from '../../test/fixtures/projection/applied-log.js';
import { PlacedLog, type PlacedNode } from '../../test/fixtures/projection/placed-log.js';
import { parseWatchFilter } from '@metad/kinds/queries';
import { ReadEventsQuery } from '../query/queries.js';
import { SnapshotBarrier, WatchConfirmer } from '@metad/reads';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { WatchTestNode, type TestWatchConsumer } from './testing/watched-node.js';

const [one, two] = [asPartitionId(1), asPartitionId(2)];

/** Creates the watch components of a node over that node's entry source. */
function serveWatches(cluster: PlacedLog, { source }: PlacedNode) {
  const log = new FakeWatchLog(cluster.log.partitions.length);
  const node = new WatchTestNode(log, {}, {}, source);
  const open = async (from: string, filter = {}) => {
    await cluster.finish(node.sessions.prepare(parseWatchFilter('prod', filter, node.kinds)));
    return node.watch(from, filter);
  };
  return { node, open };
}

const changesIn = (consumer: TestWatchConsumer, partition: number) =>
  consumer
    .all('change', 'position')
    .flatMap(
      (position) => parseLogPosition(position as string).indexes.get(partition as never) ?? [],
    );

describe('a watch on a node without replicas', () => {
  it('starts now, although the poll of an earlier watch has skipped its kind', async () => {
    const cluster = new PlacedLog(2);
    const { open } = serveWatches(cluster, cluster.nodes[3]);
    await open('now', { kind: 'tenant' });
    await cluster.run();
    cluster.append(one, assigned('acme', 'before', 'n1'));
    const resources = await open('now', { kind: 'resource' });
    cluster.append(one, assigned('acme', 'after', 'n1'));
    cluster.append(two, assigned('zeta', 'after', 'n1'));
    await cluster.run();
    expect(resources.all('change', 'id').sort()).toEqual(['acme/after', 'zeta/after']);
  });

  it('fetches no changes from partitions in which its filter cannot match', async () => {
    const cluster = new PlacedLog(2);
    const { open } = serveWatches(cluster, cluster.nodes[3]);
    const consumer = await open('now', { kind: 'resource', tenantId: 'acme' });
    await cluster.run();
    cluster.bytes = 0;
    cluster.append(two, assigned('zeta', 'r', 'n1'));
    await cluster.run();
    expect(cluster.bytes).toBe(0);
    cluster.append(one, assigned('acme', 'r', 'n1'));
    await cluster.run();
    expect(consumer.all('change', 'id')).toEqual(['acme/r']);
  });

  it('leaves a stale replica, and is stale only if all replicas are', async () => {
    const cluster = new PlacedLog(1);
    const { node, open } = serveWatches(cluster, cluster.nodes[3]);
    const consumer = await open('now');
    const [first, ...others] = cluster.nodes.slice(0, 3) as [PlacedNode, PlacedNode, PlacedNode];
    const reportedAfter = async (ms: number) => {
      await cluster.run(ms);
      node.now += 5_000;
      node.sessions.sweep();
      return consumer.all('progress', 'staleMs').at(-1);
    };
    first.freshness = { ageMs: 60_000, isStale: true };
    for (let second = 0; second < 6; second += 1)
      expect(await reportedAfter(1_000)).toBeUndefined();
    for (const other of others) other.freshness = first.freshness;
    expect(await reportedAfter(7_000)).toBeGreaterThanOrEqual(7_000);
    first.freshness = { ageMs: 0, isStale: false };
    expect(await reportedAfter(7_000)).toBeUndefined();
  });

  it('is stale before it is reset if no replica answers', async () => {
    const cluster = new PlacedLog(1);
    const { node, open } = serveWatches(cluster, cluster.nodes[3]);
    const consumer = await open('now');
    await cluster.run();
    for (const holder of cluster.nodes.slice(0, 3)) holder.isDown = true;
    await cluster.run(4_500);
    node.sessions.sweep();
    expect(consumer.received).toMatchObject([{ event: 'progress', staleMs: 4_500 }]);
  });

  it('learns the freshness for many pings with one request', async () => {
    const cluster = new PlacedLog(2);
    const { source } = cluster.nodes[3];
    for (const holder of cluster.nodes) holder.freshness = { ageMs: 9_000, isStale: true };
    for (let ping = 0; ping < 3; ping += 1)
      await cluster.finish(source.refreshFreshness([one, two]));
    expect(source.staleMs(two)).toBeGreaterThanOrEqual(9_000);
    expect(cluster.requests).toBe(1);
  });

  it('is reset with its position, and cannot be reopened, while no replica answers', async () => {
    const cluster = new PlacedLog(2);
    const { node, open } = serveWatches(cluster, cluster.nodes[3]);
    const consumer = await open('now');
    cluster.append(one, placed('acme', 'c1'));
    await cluster.run();
    for (const holder of cluster.nodes.slice(0, 3)) holder.isDown = true;
    await cluster.run(12_000);
    node.sessions.sweep();
    const reset = { event: 'reset', reason: 'PARTITION_UNAVAILABLE', available: 'm1.aa.1.1,2.0' };
    expect(consumer.received.at(-1)).toEqual(reset);
    await expect(open('now')).rejects.toMatchObject({ code: 'NO_LEADER' });
    const catchup = node.catchup.execute(new ReadEventsQuery('prod', { params: { after: 'now' } }));
    await expect(cluster.finish(catchup)).rejects.toMatchObject({ code: 'NO_LEADER' });
  });
});

describe.each([
  ['with a lagging replica', 0],
  ['whose first choice of replica lags', 3],
] as const)('a snapshot on a node %s', (_, at) => {
  it('has an acknowledged write only after the barrier', async () => {
    const cluster = new PlacedLog(2);
    const [lagging] = cluster.nodes;
    const { node } = serveWatches(cluster, cluster.nodes[at]);
    lagging.isLagging = true;
    lagging.hasLeader = () => true;
    cluster.append(two, placed('zeta', 'c1'));
    const snapshot = async () => {
      const consumer = node.watch('snapshot');
      await cluster.run();
      return consumer.all('snapshot', 'record');
    };
    expect(await snapshot()).toHaveLength(0);
    const barrier = { listIndex: async (partition) => cluster.log.head(partition) };
    const consensus = {
      reach: async () => {
        lagging.isLagging = false;
        lagging.applyAll();
      },
    };
    await new SnapshotBarrier(consensus, barrier, cluster.nodes[at].source).wait([one, two], {
      namespace: null,
    });
    expect(await snapshot()).toHaveLength(1);
  });
});

describe('a confirmation on a node without replicas', () => {
  async function start() {
    const cluster = new PlacedLog(2);
    const { source } = cluster.nodes[3];
    const { node, open } = serveWatches(cluster, cluster.nodes[3]);
    const consumer = await open('now', { kind: 'resource' });
    await cluster.run();
    const leaders = { listIndex: async (partition) => cluster.log.head(partition) };
    const confirmer = new WatchConfirmer(
      { find: () => consumer.watcher },
      node.sessions,
      new SnapshotBarrier(null, leaders, source),
      node.log,
      cluster.clock,
    );
    const confirm = () =>
      cluster.finish(
        confirmer.confirm('prod', { confirm: 'w', inbox: 'i', node: 'n4', token: 't' }),
      );
    return { cluster, consumer, confirm };
  }

  it('passes the entries that the replica does not send for this filter', async () => {
    const { cluster, consumer, confirm } = await start();
    cluster.append(two, placed('zeta', 'c1'));
    await confirm();
    expect(consumer.received).toMatchObject([{ confirmed: 't', position: 'm1.aa.1.0,2.1' }]);
  });

  it('follows an acknowledged write that the chosen replica has not applied', async () => {
    const { cluster, consumer, confirm } = await start();
    cluster.nodes[0].isLagging = true;
    cluster.append(one, assigned('acme', 'r', 'n1'));
    await cluster.run();
    expect(consumer.received).toEqual([]);
    await confirm();
    expect(consumer.received).toMatchObject([{ id: 'acme/r' }, { confirmed: 't' }]);
  });

  it('fails while no replica has applied an acknowledged write', async () => {
    const { cluster, consumer, confirm } = await start();
    for (const replica of cluster.nodes.slice(0, 3)) replica.isLagging = true;
    cluster.append(one, assigned('acme', 'r', 'n1'));
    await expect(confirm()).rejects.toMatchObject({ code: 'NOT_FOUND' });
    expect(consumer.received).toMatchObject([{ event: 'reset', reason: 'PARTITION_UNAVAILABLE' }]);
  });
});

describe('watches while replicas move and nodes fail', () => {
  it.each([1, 2, 3, 4])('get every change once and in order (seed %i)', async (seed) => {
    const random = seededRandom(seed);
    const cluster = new PlacedLog(2, 30);
    const { log, nodes } = cluster;
    const servers = nodes.map((node) => serveWatches(cluster, node));
    const watches: { consumer: TestWatchConsumer; kind: string; start: string | null }[] = [];
    const pick = <Item>(items: readonly Item[]) => items[random.below(items.length)] as Item;

    for (let step = 0; step < 150; step += 1) {
      const partition = pick(log.partitions);
      const action = random.below(20);
      if (action === 0) {
        const leaver = pick(nodes.filter(({ held }) => held.has(partition)));
        nodes.find(({ held }) => !held.has(partition))?.receive(partition);
        leaver.delete(partition);
      } else if (action === 1) {
        const failing = pick(nodes);
        for (const node of nodes) node.isDown = node === failing;
      } else if (action < 4) {
        const { node, open } = pick(servers);
        const kind = pick(['tenant', 'resource']);
        const consumer = await open(pick(['now', 'snapshot', 'm1.aa.1.0,2.0']), { kind });
        watches.push({ consumer, kind, start: node.sessions.positionOf(consumer.watcher!) });
      } else if (action === 4) await cluster.run(1_000);
      else if (action < 12) await new Promise(setImmediate);
      for (let count = random.below(6); count > 0; count -= 1) {
        const tenant = `t${partition}-${step}`;
        cluster.append(partition, pick([placed(tenant, 'c'), assigned(tenant, 'r', 'n1')]));
      }
    }
    await cluster.run(12_000);

    expect(watches).not.toEqual([]);
    for (const { consumer, kind, start } of watches) {
      const from = start ?? (consumer.all('snapshot-end', 'position')[0] as string | undefined);
      // A snapshot is cut off if its replica fails. The client then takes another one.
      const resets = from === undefined ? ['PARTITION_UNAVAILABLE'] : [];
      expect(consumer.all('reset', 'reason')).toEqual(resets);
      for (const [partition, index] of from ? parseLogPosition(from).indexes : []) {
        const later = await log.read(partition, index, Infinity);
        const expected = later.filter(({ changes }) => changes[0]?.kind === kind);
        expect(changesIn(consumer, partition)).toEqual(expected.map((entry) => entry.index));
      }
    }
    expect([cluster.errors, ...servers.map(({ node }) => node.unexpected)].flat()).toEqual([]);
  });
});
