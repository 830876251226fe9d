import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { createNatsSubjectBuilders } from '@metad/contract';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import type { TestNode } from '../../fixtures/cluster/test-node.js';

let cluster: TestCluster;
let node: TestNode;

beforeAll(async () => {
  cluster = await TestCluster.start({ database: true });
  node = cluster.node('n1');
});
afterAll(() => cluster.close());

function request(subject: string, body: object): Promise<unknown> {
  return eventually(`a reply to ${subject}`, async () => {
    const reply = await cluster.nats.request(subject, JSON.stringify(body), { timeout: 15_000 });
    if (reply.json<{ error?: object }>().error) throw new Error(reply.string());
    return true;
  });
}

it('the table writer needs no replay under bursts of commands while no watch is open', async () => {
  const subjects = createNatsSubjectBuilders(cluster.broker.prefix);
  const awaitTables = () => request(subjects.query('prod', 'ListTenants'), { params: {} });
  const place = (serial: number) =>
    request(subjects.command('prod', 'PlaceTenant'), {
      commandId: `0199d3a0-0000-7000-8000-${String(serial).padStart(12, '0')}`,
      data: { tenantId: `t${serial}`, cell: 'eu-1' },
    });
  await place(0);
  await awaitTables();
  // Each burst is larger than the number of entries that stay in memory without a reader.
  for (const first of [1, 1_001, 2_001]) {
    await Promise.all(Array.from({ length: 1_000 }, (_, at) => place(first + at)));
    await awaitTables();
  }
  const metrics = await (await fetch(`${node.http}/metrics`)).text();
  expect(metrics).toMatch(/^metad_replays_total\{reader="tables",.*\} 0$/m);
});
