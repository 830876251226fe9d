import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import type { NatsConnection } from '@nats-io/transport-node';
import { ComposeStack } from '../../deploy/compose-stack.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { hideRetries } from '../../fixtures/cluster/replies.js';

let stack: ComposeStack;
let nats: NatsConnection;
let client: MetadClient;

async function start(): Promise<void> {
  stack = await ComposeStack.startBrokers();
  await stack.startNodes({ DATABASE_URL: '' });
  nats = await connectTo([...stack.brokers.values()].map(({ url }) => url));
  client = hideRetries(await MetadClient.over(nats, { namespace: 'prod', timeoutMs: patienceMs }));
}

async function stop(): Promise<void> {
  await client.close();
  await nats.close();
  await stack.close();
}

const strictly = { consistency: 'linearizable' } as const;
const assign = (resourceId: string) =>
  client.command('AssignResource', { tenantId: 'acme', resourceId, node: 'node-a' });

describeWith(missingNatsServer(), 'the compose file', () => {
  beforeAll(start);
  afterAll(stop);

  it('gives brokers their names and limits', async () => {
    for (const name of stack.brokers.keys()) {
      expect(await stack.monitor(name, 'varz')).toMatchObject({
        server_name: name,
        max_payload: 1024 * 1024,
      });
    }
  });

  it('serves commands over all of its brokers', async () => {
    const [one, two] = await Promise.all([assign('db-1'), assign('db-2')]);
    expect([one.outcome, two.outcome]).toEqual(['applied', 'applied']);
  });

  it("lets Prometheus read a node's metrics with its token, and nobody without one", async () => {
    const [first] = stack.nodes;
    const token = readFileSync(stack.hostPath('prometheus', '/etc/prometheus/token'), 'utf8');
    const url = `${first?.http}/metrics`;
    const answer = await fetch(url, { headers: { authorization: `Bearer ${token}` } });
    expect([answer.status, (await answer.text()).includes('metad_build_info')]).toEqual([
      200,
      true,
    ]);
    expect((await fetch(url)).status).toBe(401);
  });

  it('keeps serving when a broker dies, and loses nothing', async () => {
    const [victim] = stack.brokers.values();
    const acknowledged: string[] = [];
    for (let at = 0; at < 60; at += 1) {
      if (at === 20) victim?.signal('SIGKILL');
      await assign(`r-${at}`);
      acknowledged.push(`r-${at}`);
    }
    const found = await Promise.all(
      acknowledged.map((resourceId) =>
        client.query('GetResource', { tenantId: 'acme', resourceId }, strictly),
      ),
    );
    expect(found.every(({ item }) => item.data.node === 'node-a')).toBe(true);
  });
});
