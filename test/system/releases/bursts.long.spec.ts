// Sends the same bursts of unawaited commands with the newest release's client and the current one, to
// the nodes of each. The release passes the same assertions, so a program may depend on what they state.
import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { LinkProxy } from '../../cluster/topology/link-proxy.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { CAPACITY_KINDS } from '../../fixtures/capacity-kinds.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { HeldLink } from '../../fixtures/held-link.js';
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

const gatheredNamespace = 'gathered';
const range = (length) => Array.from({ length }, (_, at) => at);

/** The cell tells which call has made a change. */
const dataOf = (key, call) => ({ tenantId: `t${key}`, cell: String(call) });
const putAmong = (keys) => (client, call) =>
  client.command('PlaceTenant', dataOf(call % keys, call));
const transact = (keysOf) => (client, call) =>
  client.transaction(
    keysOf(call).map((key) => ({ command: 'PlaceTenant', data: dataOf(key, call) })),
  );

/** The changes of each key follow the order of the calls. */
const BURSTS = {
  'to one key': { calls: 150, send: putAmong(1) },
  'to many keys': { calls: 150, send: putAmong(40) },
  'of transactions on one key': { calls: 50, send: transact(() => [0]) },
  'of transactions across partitions': {
    calls: 20,
    send: transact(() => [0, 1, 2, 3, 4, 5]),
    changesPerCall: 6,
  },
  'of transactions that share one key': {
    calls: 40,
    send: transact((call) => [0, call + 1]),
    changesPerCall: 2,
  },
  "with the caller's ids": {
    calls: 150,
    send: (client, call) =>
      client.command('PlaceTenant', dataOf(0, call), { commandId: randomUUID() }),
  },
  // Until a client has the partition map, its commands go through different nodes.
  'of a new client': { calls: 150, send: putAmong(1), isFirst: true },
  "beyond the client's window": { calls: 1_300, send: putAmong(10) },
  'beyond the quota of commands': { calls: 150, send: putAmong(1), quota: '--commands 32' },
};

let cluster;
let namespaces = 0;
const cleanups = [];

async function addressAt(roundTripMs) {
  const { url } = cluster.nodes.broker;
  if (roundTripMs === 0) return url;
  const link = await LinkProxy.listen(0, Number(new URL(url).port));
  link.roundTripMs = roundTripMs;
  cleanups.push(() => link.close());
  return `nats://127.0.0.1:${link.port}`;
}

/** Checks that each call took effect once, and that a watch and a cache followed. */
async function runBurst(build, { calls, send, changesPerCall = 1, isFirst, quota }, servers) {
  const namespace = `burst-${(namespaces += 1)}`;
  if (quota) {
    await cluster.metactl(build, `quota set ${namespace} ${quota}`);
    await cluster.nodes.settled();
  }
  const reader = await cluster.connect(build, { servers, namespace });
  const cached = [];
  const cache = reader.cache('tenant', { onChange: (change) => cached.push(change) });
  await cache.ready();
  const watch = reader.watch({ kind: 'tenant' }, { from: 'snapshot' })[Symbol.asyncIterator]();
  expect((await watch.next()).value.event).toBe('snapshot-end');

  let isRouted = false;
  const retries = new Set();
  const writer = await cluster.connect(build, {
    servers,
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
  await Promise.all(
    [...latest].map(async ([tenantId, record]) => {
      expect(cache.get(tenantId)).toEqual(record);
      expect((await reader.query('GetTenant', { tenantId })).item).toEqual(record);
    }),
  );
  await Promise.all([reader.close(), writer.close()]);
  return { overtaken, retries };
}

/**
 * Connects a client of this build that has the partition map. `sendAll` makes calls, withholds all replies
 * until the broker has seen every command, and then checks that all succeed.
 */
async function connectDistantClient(namespace) {
  const { url } = cluster.nodes.broker;
  const link = await HeldLink.listen(Number(new URL(url).port));
  const observer = await connectTo(url);
  cleanups.push(
    () => link.close(),
    () => observer.close(),
  );
  let isRouted = false;
  const client = await cluster.connect(currentBuild, {
    servers: `nats://127.0.0.1:${link.port}`,
    namespace,
    attemptTimeoutMs: patienceMs,
    onCall: ({ partition }) => (isRouted = partition !== null),
  });
  await eventually('the client has the partition map', async () => {
    await client.command('PlaceTenant', dataOf('-first', 0));
    return isRouted;
  });
  const sendAll = async (makeCalls) => {
    const sent = new Set();
    observer.subscribe('metad.v1.p.*.cmd', {
      callback: (_error, message) =>
        [message.json()].flat().forEach(({ commandId }) => sent.add(commandId)),
    });
    await observer.flush();
    link.hold();
    const calls = makeCalls();
    const results = Promise.allSettled(calls);
    await eventually('the client has sent every command', () => sent.size === calls.length);
    link.heal();
    expect((await results).filter(({ status }) => status === 'rejected')).toEqual([]);
  };
  return { client, sendAll };
}

describeWith(missingHistory(commit) ?? missingNatsServer(), 'bursts', () => {
  const clusters = [1, 3].flatMap((size) => BUILDS.map((label) => [size, label]));
  describe.each(clusters)('on %d nodes of %s', (size, nodeLabel) => {
    beforeAll(async () => {
      await buildRelease(commit);
      cluster = await Cluster.open(members.slice(0, size));
      await cluster.start(await buildOf(nodeLabel), {
        DATABASE_URL: '',
        METAD_GATHERED_NAMESPACES: gatheredNamespace,
        METAD_SNAPSHOT_ENTRIES: undefined,
      });
    }, buildTimeoutMs);
    afterAll(async () => {
      await cluster?.close();
      while (cleanups.length > 0) await cleanups.pop()();
    });

    const distances = size === 1 ? [0] : [0, 100];
    const clients = BUILDS.flatMap((label) => distances.map((ms) => [label, ms]));
    describe.each(clients)('from a client of %s with a round trip of %d ms', (clientLabel, ms) => {
      it.each(Object.entries(BURSTS))('%s', async (_title, burst) => {
        const build = await buildOf(clientLabel);
        const { overtaken, retries } = await runBurst(build, burst, await addressAt(ms));
        if (burst.quota) expect(retries).toContain('OVERLOADED');
        expect(overtaken).toBe(0);
      });
    });

    if (nodeLabel === name) return;

    it('sends 150 transactions that check a shared record before the first reply arrives', async () => {
      const { client, sendAll } = await connectDistantClient('checks');
      await client.command('PlaceTenant', dataOf('-shared', 0));
      const check = {
        command: 'check',
        data: { kind: 'tenant', id: 't-shared' },
        expect: { cell: '0' },
      };
      const put = (call) => ({ command: 'PlaceTenant', data: dataOf(call, call) });
      await sendAll(() => [
        ...range(150).map((call) => client.transaction([check, put(call)])),
        // Every check fails that this command overtakes.
        client.command('PlaceTenant', dataOf('-shared', 1)),
      ]);
    });

    it("sends a placement behind 40 puts of its cell that have the caller's ids", async () => {
      for (const written of CAPACITY_KINDS)
        await cluster.nodes.admin('_any', 'kind.apply', { written });
      await cluster.nodes.settled();
      const { client, sendAll } = await connectDistantClient(gatheredNamespace);
      const putCell = (slots) =>
        client.command('PutCell', { cell: 'c', slots }, { commandId: randomUUID() });
      // Overlapping commands make the client ask for the keys, which it cannot do while replies are held.
      await putCell(1);
      await Promise.all(
        ['a', 'b'].map((one) =>
          client.command('DeletePlacement', { name: one }, { ifExists: true }),
        ),
      );
      await Promise.all([putCell(1), putCell(1)]);
      await sendAll(() => [
        ...range(40).map((call) => putCell(call + 1)),
        client.command('PutPlacement', { name: 'p', cell: 'c', size: 40 }),
      ]);
    });
  });
});
