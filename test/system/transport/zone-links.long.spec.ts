import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, it } from '@jest/globals';
import { connect } from '@nats-io/transport-node';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { NatsServer, type NatsServerOptions } from '../../cluster/process/nats-server.js';
import { LinkProxy } from '../../cluster/topology/link-proxy.js';
import { CALL_TYPES, PlainCaller } from '../../cluster/workload/plain-caller.js';
import { DEFAULT_NAMES } from '../../fixtures/broker/test-broker.js';
import { TestCluster, type ClusterOptions } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';

// The simulation of the queue groups checks how soon the nodes react. This suite checks that real
// brokers behave as the simulation assumes.

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

function createFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), 'metad-zone-links-'));
  cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

async function startBroker(clientPort: number, options: Partial<NatsServerOptions>) {
  const name = `nats-${clientPort}`;
  const broker = await NatsServer.start({
    name,
    directory: createFolder(),
    clientPort,
    ...options,
  });
  cleanups.push(() => broker.stop());
  return broker;
}

async function startProxy(target: number): Promise<LinkProxy> {
  const proxy = await LinkProxy.listen(await testPort(), target);
  cleanups.push(() => proxy.close());
  return proxy;
}

/** Starts one node on each of `brokers`. The test's own requests use the broker of n2. */
async function startNodes(brokers: readonly NatsServer[], options: ClusterOptions) {
  const broker = { url: brokers[1].url, ...DEFAULT_NAMES, close: async () => undefined };
  const cluster = await TestCluster.open({ nodes: brokers.length, broker, ...options });
  cleanups.push(() => cluster.close());
  for (const [at, name] of cluster.nodes.entries()) {
    cluster.launch(name, { env: { NATS_URL: brokers[at].url, METAD_ZONE: `zone-${at + 1}` } });
  }
  await cluster.ready(...cluster.nodes);
  await cluster.settled();
  return cluster;
}

describeWith(missingNatsServer(), 'three zones', () => {
  async function startZones(options: ClusterOptions) {
    const ports = [await testPort(), await testPort(), await testPort()];
    const oneToThree = await startProxy(ports[2] + 1);
    const twoToThree = await startProxy(ports[2] + 1);
    const routes = [[ports[1] + 1, oneToThree.port], [twoToThree.port], []];
    const brokers: NatsServer[] = [];
    for (const [at, port] of ports.entries()) {
      // Nothing listens on the advertised port, so gossip cannot bypass the proxies.
      const advertise = `127.0.0.1:${port + 3}`;
      const cluster = { name: 'metad', port: port + 1, routes: routes[at], advertise };
      brokers.push(await startBroker(port, { cluster }));
    }
    return { cluster: await startNodes(brokers, options), brokers, oneToThree, twoToThree };
  }

  const untilHealthSays = (cluster: TestCluster, text: RegExp, code: number) =>
    eventually(`check health prints ${text}`, async () => {
      const run = await cluster.metactl(['check', 'health']);
      expect(run).toMatchObject({ out: expect.stringMatching(text), code });
      return true;
    });

  /** Sends 60 calls from each zone. The time limit only ends the calls that a stalled route swallows. */
  const untilAllCallsSucceed = (callers: readonly PlainCaller[]) =>
    eventually('all calls of all zones succeed', async () => {
      const types = Array.from({ length: 20 }, () => CALL_TYPES).flat();
      const calls = callers.flatMap((one) => types.map((type) => one.call(type, 15_000)));
      expect(await Promise.all(calls)).not.toContain(false);
      return true;
    });

  it.each([
    ['one leader', {}],
    ['a replication factor, which spreads the leaders', { ...SPREAD, METAD_REPLICAS: '3' }],
  ])('are served while one link is cut, with %s', async (_, env) => {
    const zones = await startZones({ partitions: 3, database: true, env });
    const { cluster, brokers, oneToThree } = zones;
    const callers = await Promise.all(brokers.map(({ url }) => PlainCaller.connect(url)));
    cleanups.push(() => Promise.all(callers.map((caller) => caller.close())));

    for (const fault of ['stall', 'reset'] as const) {
      oneToThree.misbehave(fault, 'forward');
      await untilHealthSays(cluster, /the link between n1 and n3 is cut/, 7);
      await untilAllCallsSucceed(callers);
      for (const name of cluster.nodes) {
        const readiness = `${cluster.httpOf(name)}/readyz`;
        await eventually(`${name} is ready`, async () => (await fetch(readiness)).ok);
      }
      oneToThree.heal();
      await untilHealthSays(cluster, /^ok/, 0);
      await untilAllCallsSucceed(callers);
    }
    expect(callers.flatMap(({ violations }) => violations)).toEqual([]);
  });

  it('get a warning if the distant one leads', async () => {
    const env = { METAD_LEADERS: 'apart', METAD_AVOID_SLOW_NODE: 'off' };
    const { cluster, oneToThree, twoToThree } = await startZones({ partitions: 3, env });
    oneToThree.roundTripMs = twoToThree.roundTripMs = 150;
    await untilHealthSays(cluster, /^ok.*n3 leads although it is \d+ ms .*METAD_LEADER_ZONES/, 0);
  });
});

describeWith(missingNatsServer(), 'a node behind a leaf node whose link comes and goes', () => {
  it('handles no message of a pattern with changesQueue that another node handles', async () => {
    const hubPort = await testPort();
    const link = await startProxy(hubPort + 1);
    const hub = await startBroker(hubPort, {
      // The leaf node also tries the advertised address, which must not bypass the proxy.
      settings: `leafnodes { listen: "127.0.0.1:${hubPort + 1}", advertise: "127.0.0.1:${link.port}" }`,
    });
    const leaf = await startBroker(await testPort(), {
      settings: `leafnodes { remotes: [{ url: "nats-leaf://127.0.0.1:${link.port}" }] }`,
    });
    const events = join(createFolder(), 'events.jsonl');
    writeFileSync(events, '');
    const cluster = await startNodes([hub, hub, leaf], {
      program: join(import.meta.dirname, '../../fixtures/application-node.mjs'),
      env: { APPLICATION_EVENTS: events },
    });
    const behindLeaf = await connect({ servers: leaf.url });
    cleanups.push(() => behindLeaf.close());
    const reserve = (connection = cluster.nats) => {
      const packet = JSON.stringify({ id: randomUUID(), data: { item: randomUUID() } });
      return connection.request('shop.metad.reserve', packet, { timeout: 2_000 });
    };
    const load = setInterval(() => {
      for (const connection of [cluster.nats, behindLeaf]) reserve(connection).catch(() => null);
    }, 20);
    cleanups.push(() => clearInterval(load));
    const groupOf = async (name: string) => {
      const metrics = await (await fetch(`${cluster.httpOf(name)}/metrics`)).text();
      return Number(/^metad_queue_group\S* (\d+)/m.exec(metrics)?.[1]);
    };

    const handledByN3 = () =>
      readFileSync(events, 'utf8').split(`"pid":${cluster.node('n3').pid},"reserved"`).length;

    for (let outage = 0; outage < 2; outage += 1) {
      // The others leave behind only a node that has told them that it serves in their group.
      const handled = handledByN3();
      await eventually('n3 serves', () => handledByN3() > handled + 10);
      const before = await groupOf('n3');
      link.misbehave('stall', 'forward');
      await eventually('the majority has moved', async () => (await groupOf('n1')) > before);
      link.misbehave('reset', 'forward');
      await eventually('the leaf node has dropped the link', () =>
        behindLeaf.request('metad.v1.admin.n1.node.describe', '{}').then(
          () => false,
          (error) => /no responders/i.test(String(error)),
        ),
      );
      link.heal();
      await eventually('n3 has followed', async () => (await groupOf('n3')) > before);
    }

    const items = readFileSync(events, 'utf8').match(/"reserved":"[^"]+"/g) ?? [];
    expect(items.length).toBeGreaterThan(0);
    expect(items.length).toBe(new Set(items).size);
  });
});
