import { describe, expect, it } from '@jest/globals';
import { MetadError, PartitionMap } from '@metad/contract';
import { parseWatchFilter, parseWatchFilterOptions } from '@metad/kinds/queries';
import { parseWatchReader } from '@metad/state-machine';
import { KnownKinds } from '../consensus/state/known-kinds.js';
import { TestRequest } from '../transport/testing/test-request.js';
import { PartitionProber, SnapshotBarrier, parseWatchStart } from '@metad/reads';
import { FakeWatchLog } from './testing/fake-watch-log.js';
import { TestWatchConsumer, WatchTestNode } from './testing/watched-node.js';

const kinds = new KnownKinds();
const filterWithout = (without, filter = {}) =>
  parseWatchFilter('prod', filter, kinds, parseWatchFilterOptions({ without }));

function startNode() {
  const log = new FakeWatchLog(3);
  const node = new WatchTestNode(log);
  const append = (key) => [1, 2, 3].map((one) => log.append(one, { key: key + one, value: {} }));
  const watch = (from, without) => {
    const consumer = new TestWatchConsumer();
    const start = parseWatchStart(from, log.incarnation());
    consumer.watcher = node.sessions.open(filterWithout(without), start, consumer);
    return consumer;
  };
  return { log, node, append, watch };
}

describe('a watch with the field without', () => {
  it('has no record, event, position or staleness of those partitions', async () => {
    const { log, node, append, watch } = startNode();
    append('old');
    const whole = watch('now', []);
    const [loaded, resumed] = [watch('snapshot', [2]), watch('m1.aa.1.0,2.0,3.0', [2])];
    await node.settle();
    append('new');
    log.stale.set(2, 5_000);
    await node.settle();
    node.now += 4_000;
    node.sessions.sweep();

    expect(whole.all('change', 'id')).toEqual(['new1', 'new2', 'new3']);
    expect(whole.received.at(-1)).toMatchObject({ position: 'm1.aa.1.2,2.2,3.2', staleMs: 5_000 });
    expect(loaded.all('snapshot-end', 'position')).toEqual(['m1.aa.1.1,3.1']);
    expect(loaded.all('snapshot', 'record')).toHaveLength(2);
    expect(loaded.all('change', 'id')).toEqual(['new1', 'new3']);
    expect(resumed.all('change', 'id')).toEqual(['old1', 'old3', 'new1', 'new3']);
    for (const consumer of [loaded, resumed]) {
      expect(consumer.all('progress', 'position')).toEqual(['m1.aa.1.2,3.2']);
      expect(consumer.all('progress', 'staleMs')).toEqual([undefined]);
    }
  });

  it('outlasts the last replica of such a partition', () => {
    const { log, node, watch } = startNode();
    const consumers = [watch('now', []), watch('now', [2])];
    log.unreachableFor = () => [2];
    node.sessions.sweep();
    expect(consumers.map((one) => one.all('reset', 'reason'))).toEqual([
      ['PARTITION_UNAVAILABLE'],
      [],
    ]);
  });

  it('must keep a partition, and cannot be a named reader', () => {
    expect(() => startNode().watch('now', [3, 2, 1])).toThrow('without names every partition');
    const request = { reader: { name: 'billing', instance: 'a', id: 'a'.repeat(32) } };
    expect(() => parseWatchReader(request, filterWithout([2], { kind: 'tenant' }))).toThrow(
      'without cannot be combined with reader',
    );
  });

  it.each([[3], [['3']], [[0]], [[1.5]], [Array(4_097).fill(1)]])('rejects value %#', (without) => {
    expect(() => filterWithout(without)).toThrow('without must be a list of at most 4096');
  });
});

describe('a node whose barrier fails in some partitions', () => {
  const map = PartitionMap.fromLayout({ partitions: 3, gathered: { '*': true, acme: 1, zeta: 3 } });

  function barrierWithout(...lost) {
    const listIndex = async (partition) => {
      if (lost.includes(partition)) throw new MetadError('NO_LEADER', 'no leader', { partition });
      return 1;
    };
    return new SnapshotBarrier({ reach: async () => {} }, { listIndex }, { isLocal: () => true });
  }

  const probe = (barrier, names, body = {}) =>
    new PartitionProber({ map: () => map }, kinds, barrier).answer(
      new TestRequest(names, Buffer.from(JSON.stringify({ probe: true, ...body }))),
    );

  it('names all of them in the error of a linearizable snapshot', async () => {
    await expect(barrierWithout(2, 3).wait([1, 2, 3], filterWithout([]))).rejects.toMatchObject({
      code: 'NO_LEADER',
      details: { partition: 2, unavailablePartitions: [2, 3] },
    });
  });

  it('names them in its answer to a probe, with the map only for all namespaces', async () => {
    const barrier = barrierWithout(2, 3);
    for (const names of [['_all'], ['_all', 'tenant']])
      expect(await probe(barrier, names)).toEqual({ unavailable: [2, 3], map: map.data });
    expect(await probe(barrier, ['zeta'])).toEqual({ unavailable: [3] });
    expect(await probe(barrier, ['acme'])).toEqual({ unavailable: [] });
    expect(await probe(barrierWithout(), ['_all'])).toEqual({ unavailable: [] });
  });

  it('rejects a probe if it reaches no leader, or if the request has a further field', async () => {
    await expect(probe(barrierWithout(1, 2, 3), ['_all'])).rejects.toMatchObject({
      code: 'NO_LEADER',
    });
    await expect(probe(barrierWithout(), ['_all'], { from: 'now' })).rejects.toThrow(
      'from cannot be combined with probe',
    );
  });
});
