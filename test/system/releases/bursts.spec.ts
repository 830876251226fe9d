// Sends the same bursts of unawaited commands with the newest release's client and the current one, to
// the nodes of each. The release passes the same assertions, so a program may depend on what they state.
// @covers libs/client/src/call libs/client/src/wire src/command
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  currentBuild,
  missingHistory,
  newestRelease,
} from '../../fixtures/releases.js';
import { Cluster, members } from './cluster.js';

const { name, commit } = newestRelease;
const BUILDS = [name, 'this build'];
const buildOf = async (label) => (label === name ? buildRelease(commit) : currentBuild);

/** The cell tells which call has made a change. */
const dataOf = (key, call) => ({ tenantId: `t${key}`, cell: String(call) });
const putAmong = (keys) => (client, call) =>
  client.command('PlaceTenant', dataOf(call % keys, call));
const transact = (keysOf) => (client, call) =>
  client.transaction(
    keysOf(call).map((key) => ({ command: 'PlaceTenant', data: dataOf(key, call) })),
  );

/**
 * The changes of each key follow the order of the calls. If the client or the nodes are those of 0.8,
 * that holds only in clusters of the sizes in `orderedOn`.
 */
const BURSTS = {
  'to one key': { calls: 150, send: putAmong(1), orderedOn: [1, 3] },
  'to many keys': { calls: 150, send: putAmong(40), orderedOn: [1, 3] },
  'of transactions on one key': { calls: 50, send: transact(() => [0]), orderedOn: [1, 3] },
  'of transactions across partitions': {
    calls: 20,
    send: transact(() => [0, 1, 2, 3, 4, 5]),
    changesPerCall: 6,
  },
  // Until a client has the partition map, its commands go through different nodes.
  'of a new client': { calls: 150, send: putAmong(1), isFirst: true, orderedOn: [1] },
  "beyond the client's window": { calls: 1_300, send: putAmong(10), orderedOn: [1, 3] },
  'beyond the quota of commands': { calls: 150, send: putAmong(1), quota: '--commands 32' },
};

let cluster;
let namespaces = 0;

/** Checks that each call took effect once, and that a watch and a cache followed. */
async function runBurst(build, { calls, send, changesPerCall = 1, isFirst, quota }) {
  const namespace = `burst-${(namespaces += 1)}`;
  if (quota) {
    await cluster.metactl(build, `quota set ${namespace} ${quota}`);
    await cluster.nodes.settled();
  }
  const reader = await cluster.connect(build, { namespace });
  const cached = [];
  const cache = reader.cache('tenant', { onChange: (change) => cached.push(change) });
  await cache.ready();
  const watch = reader.watch({ kind: 'tenant' }, { from: 'snapshot' })[Symbol.asyncIterator]();
  expect((await watch.next()).value.event).toBe('snapshot-end');

  let isRouted = false;
  const retries = new Set();
  const writer = await cluster.connect(build, {
    namespace,
    attemptTimeoutMs: patienceMs,
    onCall: ({ partition }) => (isRouted = partition !== null),
    onRetry: ({ error }) => retries.add(error.code),
  });
  if (!isFirst)
    await eventually('the client has the partition map', async () => {
      await writer.in('other').command('PlaceTenant', dataOf(0, 0));
      return isRouted;
    });
  const replies = await Promise.all(Array.from({ length: calls }, (_, at) => send(writer, at)));
  expect(replies.filter(({ outcome, resent }) => outcome !== 'applied' && !resent)).toEqual([]);

  const latest = new Map();
  const changes = Array(calls).fill(0);
  let overtaken = 0;
  for (let count = 0; count < calls * changesPerCall; count += 1) {
    const { record } = (await watch.next()).value;
    const previous = latest.get(record.id);
    if (record.version <= previous?.version) throw new Error(`the watch went back at ${record.id}`);
    if (Number(record.data.cell) < Number(previous?.data.cell)) overtaken += 1;
    changes[record.data.cell] += 1;
    latest.set(record.id, record);
  }
  expect([...new Set(changes)]).toEqual([changesPerCall]);
  await eventually(
    'the cache has reported every change',
    () => cached.length >= calls * changesPerCall,
  );
  expect(cached).toHaveLength(calls * changesPerCall);
  for (const [tenantId, record] of latest) {
    expect(cache.get(tenantId)).toEqual(record);
    expect((await reader.query('GetTenant', { tenantId })).item).toEqual(record);
  }
  await Promise.all([reader.close(), writer.close()]);
  return { overtaken, retries };
}

describeWith(missingHistory(commit) ?? missingNatsServer(), 'bursts', () => {
  const clusters = [1, 3].flatMap((size) => BUILDS.map((label) => [size, label]));
  describe.each(clusters)('on %d nodes of %s', (size, nodeLabel) => {
    beforeAll(async () => {
      await buildRelease(commit);
      cluster = await Cluster.open(members.slice(0, size));
      await cluster.start(await buildOf(nodeLabel), {
        DATABASE_URL: '',
        METAD_SNAPSHOT_ENTRIES: undefined,
      });
    }, buildTimeoutMs);
    afterAll(() => cluster?.close());

    describe.each(BUILDS)('from a client of %s', (clientLabel) => {
      it.each(Object.entries(BURSTS))('%s', async (_title, burst) => {
        const build = await buildOf(clientLabel);
        let result = await runBurst(build, burst);
        if (burst.quota) expect(result.retries).toContain('OVERLOADED');
        if (nodeLabel !== name && clientLabel !== name) return expect(result.overtaken).toBe(0);
        if (!burst.orderedOn?.includes(size)) return;
        // A busy machine causes retries, and later commands may overtake one that is retried.
        for (let left = 3; left > 0 && result.overtaken > 0 && result.retries.size > 0; left -= 1)
          result = await runBurst(build, burst);
        expect(result.overtaken).toBe(0);
      });
    });
  });
});
