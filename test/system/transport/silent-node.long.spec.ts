import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { NatsServer } from '../../cluster/process/nats-server.js';
import { DEFAULT_NAMES, startOwnBroker } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { testPort } from '../../fixtures/ports.js';

// The fault injection's profile `silent` checks the guarantees under all such faults. This suite
// covers applications, restarts, a lost majority and the broker's permissions.

const folder = mkdtempSync(join(tmpdir(), 'metad-silent-'));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

/** If one of three nodes swallowed its share, so many requests would never all be answered. */
const many = Array.from({ length: 60 }, (_, at) => at);
const lookup = { params: { tenantId: 'acme' } };
const placement = () => ({ commandId: randomUUID(), data: { tenantId: 'acme', cell: 'eu' } });

const untilAllAnswer = (request: () => Promise<unknown>) =>
  eventually('all requests are answered', () => Promise.all(many.map(request)));

const untilLookupsSucceed = (cluster: TestCluster) =>
  untilAllAnswer(async () => {
    const reply = await cluster.requestOnce('query.prod.GetTenant', lookup, 2_000);
    expect(reply).toMatchObject({ item: { data: { cell: 'eu' } } });
  });

async function whileFrozen(cluster: TestCluster, names: string[], work: () => Promise<unknown>) {
  for (const name of names) cluster.node(name).signal('SIGSTOP');
  try {
    await work();
  } finally {
    for (const name of names) cluster.node(name).signal('SIGCONT');
  }
}

describeWith(missingNatsServer(), 'a frozen node', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    const events = join(folder, 'events.jsonl');
    writeFileSync(events, '');
    cluster = await TestCluster.start({
      nodes: 3,
      broker: await startOwnBroker(),
      program: join(import.meta.dirname, '../../fixtures/application-node.mjs'),
      env: { APPLICATION_EVENTS: events },
    });
    await cluster.request('cmd.prod.PlaceTenant', placement());
  });
  afterAll(() => cluster.close());

  function callShop(pattern: string, timeout: number) {
    const packet = { id: randomUUID(), data: { item: 'tea' } };
    return cluster.nats.request(`shop.metad.${pattern}`, JSON.stringify(packet), { timeout });
  }

  async function groupsOf(names: readonly string[]) {
    const texts = names.map(async (name) =>
      (await fetch(`${cluster.httpOf(name)}/metrics`)).text(),
    );
    return (await Promise.all(texts)).map((text) =>
      Number(/^metad_queue_group\S* (\d+)/m.exec(text)?.[1]),
    );
  }

  it("gets no requests of metad, or of an application's patterns that opt in", async () => {
    let orders: Promise<unknown>[] = [];
    let answered = 0;
    await whileFrozen(cluster, [await cluster.busiest()], async () => {
      await untilLookupsSucceed(cluster);
      orders = many.map(() => callShop('order', patienceMs).then(() => (answered += 1)));
      await untilAllAnswer(() => callShop('reserve', 2_000));
      expect(answered).toBeLessThan(many.length);
    });
    await Promise.all(orders);
  });

  it('joins the group of its peers when it wakes up, and so does a node that restarts', async () => {
    await cluster.restart('n2');
    await eventually('all nodes are in one numbered group', async () => {
      const groups = await groupsOf(cluster.nodes);
      return groups[0] > 0 && new Set(groups).size === 1;
    });
    await untilLookupsSucceed(cluster);
  });

  it('leaves the last node serving `any` reads, without promising that a command had no effect', async () => {
    await whileFrozen(cluster, ['n1', 'n2'], async () => {
      await eventually('a command has an unknown outcome', async () => {
        const send = () => cluster.requestOnce('cmd.prod.PlaceTenant', placement(), 8_000);
        const { error } = await Promise.any(many.map(send));
        return error?.message.includes('another node may have received') && !error.definite;
      });
      const any = { ...lookup, consistency: 'any' };
      const read = () => cluster.requestOnce('query.prod.GetTenant', any);
      expect(await Promise.any(many.map(read))).toMatchObject({ item: { data: { cell: 'eu' } } });
      expect(await cluster.requestOnce('admin.n3.node.describe')).not.toHaveProperty('error');
    });
    await untilLookupsSucceed(cluster);
  });

  it('serves after all nodes have restarted in a numbered group', async () => {
    await cluster.kill(...cluster.nodes);
    await cluster.start('n1', 'n3');
    await untilLookupsSucceed(cluster);
  });
});

describeWith(missingNatsServer(), 'permissions that name the queue', () => {
  it('keep the nodes in the plain group, with a warning', async () => {
    const plain = [
      '_INBOX.>',
      '$SRV.>',
      ...['raft', 'p', 'admin', 'watch'].map((one) => `metad.v1.${one}.>`),
    ];
    const queued = ['cmd', 'by', 'query'].map((one) => `metad.v1.${one}.> metad`);
    const user = { user: 'u', password: 'p', permissions: { subscribe: [...plain, ...queued] } };
    const server = await NatsServer.start({
      name: 'named',
      directory: folder,
      clientPort: await testPort(),
      settings: `no_auth_user: u\nauthorization { users: [${JSON.stringify(user)}] }`,
    });
    const broker = { url: server.url, ...DEFAULT_NAMES, close: () => server.stop() };
    const cluster = await TestCluster.start({ nodes: 3, broker });
    try {
      await cluster.node('n1').says(/the broker's permissions name the queue metad/);
      await whileFrozen(cluster, ['n3'], async () => {
        await eventually('the other nodes accept a command', async () => {
          const reply = await cluster.requestOnce('cmd.prod.PlaceTenant', placement(), 2_000);
          return reply.error === undefined;
        });
        const read = () => cluster.requestOnce('query.prod.GetTenant', lookup, 4_000);
        const results = await Promise.allSettled(many.map(read));
        expect(new Set(results.map(({ status }) => status)).size).toBe(2);
      });
      await untilLookupsSucceed(cluster);
      expect(cluster.logs()).not.toContain('changing the queue group');
    } finally {
      await cluster.close();
    }
  });
});
