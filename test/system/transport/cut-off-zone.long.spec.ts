import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { connect } from '@nats-io/transport-node';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { LinkProxy } from '../../cluster/topology/link-proxy.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';

const cleanups: (() => unknown)[] = [];

// The zone has n1 and one broker. The majority has n2, n3 and another broker.
describeWith(missingNatsServer(), 'a zone that is cut off', () => {
  let zone: NatsServer;
  let majority: NatsServer;
  let route: LinkProxy;

  beforeAll(async () => {
    const folder = mkdtempSync(join(tmpdir(), 'metad-cut-off-zone-'));
    cleanups.push(() => rmSync(folder, { recursive: true, force: true }));
    const [zonePort, majorityPort] = [await testPort(), await testPort()];
    route = await LinkProxy.listen(zonePort + 2, majorityPort + 1);
    cleanups.push(() => route.close());
    const startBroker = async (clientPort: number, routes: number[]) => {
      // Nothing listens on the advertised port, so gossip cannot bypass the proxy.
      const advertise = `127.0.0.1:${clientPort + 3}`;
      const cluster = { name: 'metad', port: clientPort + 1, routes, advertise };
      const name = `nats-${clientPort}`;
      const broker = await NatsServer.start({ name, directory: folder, clientPort, cluster });
      cleanups.push(() => broker.stop());
      return broker;
    };
    majority = await startBroker(majorityPort, []);
    zone = await startBroker(zonePort, [route.port]);
    const nodes = Object.entries({ n1: zone, n2: majority, n3: majority }).map(
      ([name, broker]) =>
        new TestNode(folder, {
          METAD_NODE: name,
          METAD_MEMBERS: 'n1,n2,n3',
          METAD_NODE_SECRET: 'a secret of this test',
          METAD_DATA_DIR: join(folder, name),
          NATS_URL: broker.url,
        }),
    );
    cleanups.push(() => Promise.all(nodes.map((node) => node.kill())));
    await Promise.all(nodes.map((node) => node.ready()));
  });
  afterAll(async () => {
    for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  });

  async function connectTo({ url }: NatsServer) {
    const connection = await connect({ servers: url });
    const client = await MetadClient.over(connection, { namespace: 'a', timeoutMs: patienceMs });
    cleanups.push(
      () => connection.close(),
      () => client.close(),
    );
    return { connection, client };
  }

  it('has caches that keep their records, but are not live until it is connected again', async () => {
    const { client: writer } = await connectTo(majority);
    const { client: reader, connection } = await connectTo(zone);
    await writer.command('PlaceTenant', { tenantId: 'acme', cell: 'old' });
    const cache = reader.cache('tenant', { consistency: 'linearizable' });
    await cache.ready();
    await eventually('the cache is live', () => cache.standing().live);

    route.misbehave('stall', 'forward');
    await writer.command('PlaceTenant', { tenantId: 'acme', cell: 'new' });
    await eventually(
      'the cache is stale, although its node is running',
      () => cache.isConnected && !cache.standing().live,
    );
    expect(cache.standing().staleMs).toBeGreaterThanOrEqual(4_000);
    expect(cache.get('acme')?.data.cell).toBe('old');
    const ping = JSON.stringify({ ping: true, filter: { kind: 'tenant' } });
    const reply = await connection.request('metad.v1.watch.a', ping, { timeout: patienceMs });
    expect(reply.json()).toEqual({ node: 'n1', staleMs: expect.any(Number) });

    route.heal();
    await eventually('the cache is live again', () => cache.standing().live);
    await eventually('the cache has the change', () => cache.get('acme')?.data.cell === 'new');
  });
});
