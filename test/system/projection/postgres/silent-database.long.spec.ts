import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../../fixtures/eventually.js';
import { OwnPostgres } from '../../../fixtures/own-postgres.js';
import { FailingProxy } from '../../../fixtures/projection/failing-proxy.js';

// The packets between a partition's leader and PostgreSQL vanish in the middle of a batch, so the
// leader's open transaction keeps the checkpoints locked.

let cluster: TestCluster;
const links = new Map<string, FailingProxy>();

beforeAll(async () => {
  cluster = await TestCluster.open({
    nodes: 2,
    partitions: 1,
    database: await OwnPostgres.start(),
  });
  for (const node of cluster.nodes) {
    const link = await FailingProxy.before(cluster.database.url);
    links.set(node, link);
    cluster.launch(node, { env: { DATABASE_URL: link.url } });
  }
  await cluster.ready(...cluster.nodes);
  await cluster.settled();
});
afterAll(async () => {
  for (const link of links.values()) await link.close();
  await cluster.close();
});

const tenants: string[] = [];

async function placeTenant(): Promise<void> {
  const tenantId = `t${String(tenants.length).padStart(4, '0')}`;
  await cluster.client.command('PlaceTenant', { tenantId, cell: 'eu' });
  tenants.push(tenantId);
}

/** Waits until a linearizable list that is sent to `node` has all tenants. */
async function expectAllTenantsAt(node: string): Promise<void> {
  const items = await eventually(`${node} lists the tenants`, async () => {
    const response = await fetch(`${cluster.httpOf(node)}/api/v1/queries/prod/ListTenants`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: '{}',
    });
    if (!response.ok) throw new Error(await response.text());
    return ((await response.json()) as { items: unknown[] }).items;
  });
  expect(items).toHaveLength(tenants.length);
}

it('lists continue on every node while the writer is cut off, and the node then returns', async () => {
  const leader = (await cluster.partitions('n1')).at(-1)?.leader as string;
  const other = cluster.nodes.find((node) => node !== leader) as string;
  const link = links.get(leader) as FailingProxy;
  link.cutAt('COPY');
  await eventually('the link is cut', async () => {
    await placeTenant();
    return link.isCut;
  });

  await Promise.all(cluster.nodes.map(expectAllTenantsAt));
  expect(cluster.node(other).text).toContain(`ended the open transactions of node ${leader}`);
  // The node returns for a moment if no peer replies to it in time, as on a busy machine.
  await eventually('the withdrawal is reported', async () => {
    expect((await cluster.reportOf(leader)).projections[0]).toMatchObject({
      state: 'waiting',
      reason: expect.stringContaining('other nodes answer its lists'),
    });
    const health = await cluster.metactl(['check', 'health']);
    expect(health.out).toMatch(`ok: health; warning: ${leader} has withdrawn from its database`);
    const metrics = await (await fetch(`${cluster.httpOf(leader)}/metrics`)).text();
    expect(metrics).toMatch(/^metad_node_slow\{.*cause="database".*\} 1$/m);
    return true;
  });

  link.restore();
  await cluster.settled();
  // Only the node that has returned can now write and read the tables.
  await links.get(other)?.close();
  await placeTenant();
  await Promise.all(cluster.nodes.map(expectAllTenantsAt));
});
