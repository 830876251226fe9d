import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { patienceMs } from '../../fixtures/eventually.js';

// Floods three nodes whose quotas are small. The benchmark `overload` measures the rates.

let cluster: TestCluster;
const times = <T>(count: number, one: (at: number) => T) =>
  Array.from({ length: count }, (_, at) => one(at));

async function connect(namespace: string) {
  const { prefix: subjectPrefix } = cluster.broker;
  return MetadClient.over(cluster.nats, { namespace, subjectPrefix, timeoutMs: patienceMs });
}

async function tenantsOf(client: MetadClient): Promise<string[]> {
  const ids = [];
  const options = { from: 'snapshot', consistency: 'linearizable' } as const;
  for await (const message of client.watch({ kind: 'tenant' }, options)) {
    if (message.event === 'snapshot-end') break;
    if (message.event === 'restart') ids.length = 0;
    if (message.event === 'snapshot') ids.push(message.record.id);
  }
  return ids.sort();
}

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, env: SPREAD });
  for (const namespace of ['plain', 'library'])
    await cluster.admin('_any', 'quota.set', { namespace, quota: { commands: 128, watches: 32 } });
  await cluster.settled();
});
afterAll(() => cluster?.close());

it('answers every command of a flood, and applies none that it refuses', async () => {
  const place = (at: number) => {
    const request = { commandId: randomUUID(), data: { tenantId: `t-${at}`, cell: 'eu-1' } };
    return cluster.requestOnce('cmd.plain.PlaceTenant', request);
  };
  const flood = times(6_000, place);
  await cluster.client.command('PlaceTenant', { tenantId: 'beside', cell: 'eu-1' });
  const replies = await Promise.all(flood);

  const idsWith = (...results: string[]) =>
    replies.flatMap(({ outcome, error }, at) =>
      results.includes(outcome ?? error.code) ? `t-${at}` : [],
    );
  const accepted = idsWith('applied', 'duplicate');
  const refused = idsWith('OVERLOADED', 'NO_LEADER');
  // A node repeats a forwarded command if the leader is slow, and cannot tell what became of the first copy.
  const uncertain = idsWith('OUTCOME_UNKNOWN');
  expect(accepted.length + refused.length + uncertain.length).toBe(6_000);
  expect(accepted.length).toBeGreaterThan(0);
  const overloads = replies.filter(({ error }) => error?.code === 'OVERLOADED');
  expect(overloads.length).toBeGreaterThan(0);
  expect(overloads.filter(({ error }) => !(error.details.retryAfterMs >= 250))).toEqual([]);
  const client = await connect('plain');
  const stored = await tenantsOf(client);
  expect(stored.filter((id) => !uncertain.includes(id))).toEqual(accepted.sort());
  await client.close();
});

it('completes bursts of commands and snapshots beyond the quotas through the library', async () => {
  const client = await connect('library');
  const ids = times(1_000, (at) => `t-${at}`);
  const place = (tenantId: string) => client.command('PlaceTenant', { tenantId, cell: 'eu-1' });
  await Promise.all(ids.slice(0, 20).map(place));
  const snapshots = await Promise.all(times(300, () => tenantsOf(client)));
  expect(snapshots).toEqual(times(300, () => ids.slice(0, 20).sort()));

  await Promise.all(ids.slice(20).map(place));
  expect(await tenantsOf(client)).toEqual(ids.sort());
  await client.close();
});
