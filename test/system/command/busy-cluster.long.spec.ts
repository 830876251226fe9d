import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { MetadClient } from '@metad/client';
import { parseLogPosition } from '@metad/contract';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// Tests the shortcuts that a cluster takes under load: lists that skip unrelated changes, fair
// queueing between namespaces, and brief replies.

let cluster: TestCluster;
let client: MetadClient;
let addresses: string[];

beforeAll(async () => {
  const env = { ...SPREAD, METAD_FAIR_WINDOW: '4' };
  cluster = await TestCluster.start({ nodes: 3, partitions: 4, database: true, env });
  client = cluster.client;
  addresses = cluster.nodes.map((node) => cluster.httpOf(node));
});

afterAll(() => cluster.close());

interface Answer {
  readonly items?: readonly { readonly id: string }[];
  readonly position: string;
  readonly error?: { readonly code: string };
}

async function post(address: string, path: string, body: object): Promise<Answer> {
  const response = await fetch(`${address}/api/v1/${path}`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  });
  return (await response.json()) as Answer;
}

/** Sends a linearizable list to one node, and repeats it only after an error. */
const listAt = (address: string, params: object, namespace = 'prod') =>
  eventually('the node answers the list', async () => {
    const answer = await post(address, `queries/${namespace}/ListTenants`, { params });
    if (answer.error) throw new Error(JSON.stringify(answer.error));
    return answer;
  });

const idsOf = ({ items = [] }: Answer) => items.map(({ id }) => id);

describe('a linearizable list with a filter', () => {
  it('shows every record that has just entered or left the filter, on every node', async () => {
    let isDone = false;
    const noise = (async () => {
      for (let nth = 0; !isDone; nth += 1) {
        await client.command('PlaceTenant', { tenantId: `noise-${nth % 20}`, cell: `x${nth}` });
      }
    })();
    const expectInCell = (cell: string, ids: string[], namespace?: string) =>
      Promise.all(
        addresses.map(async (address) => {
          expect(idsOf(await listAt(address, { cell }, namespace))).toEqual(ids);
        }),
      );
    try {
      for (let round = 0; round < 8; round += 1) {
        const tenantId = `mover-${round}`;
        const namespace = round % 2 === 0 ? 'prod' : '_all';
        await client.command('PlaceTenant', { tenantId, cell: 'here' });
        await expectInCell('here', [tenantId], namespace);
        await client.command('PlaceTenant', { tenantId, cell: 'there' });
        await expectInCell('here', [], namespace);
        await client.command('EvictTenant', { tenantId });
        await expectInCell('there', [], namespace);
      }
    } finally {
      isDone = true;
      await noise;
    }
  });

  it('waits only for the changes that affect it', async () => {
    const [first = ''] = addresses;
    // A list with a single value would be answered from memory, and would not wait for the table.
    const inCell = (cell) => ({ cell: { in: [cell, 'unused'] } });
    await client.command('PlaceTenant', { tenantId: 'settled', cell: 'calm' });
    for (const address of addresses) await listAt(address, {});
    await client.admin('projection.pause', { name: 'tenant' });
    try {
      await eventually('all nodes have paused the projection', async () => {
        const lists = addresses.map((one) => post(one, 'admin/_any/projection/list', {}));
        return (await Promise.all(lists)).every((one) => JSON.stringify(one).includes('"paused"'));
      });
      await client.in('other').command('PlaceTenant', { tenantId: 'foreign', cell: 'calm' });
      const written = await client.command('PlaceTenant', { tenantId: 'late', cell: 'busy' });
      const [[partition, index] = [0, 0]] = parseLogPosition(written.position).indexes;
      for (const address of addresses) {
        const answer = await listAt(address, inCell('calm'));
        expect(idsOf(answer)).toEqual(['settled']);
        const reached = parseLogPosition(answer.position).indexes.get(partition);
        expect(reached).toBeGreaterThanOrEqual(index);
      }
      const affected = await post(first, 'queries/prod/ListTenants', { params: inCell('busy') });
      expect(affected.error?.code).toBe('POSITION_NOT_REACHED');
    } finally {
      await client.admin('projection.resume', { name: 'tenant' });
    }
    expect(idsOf(await listAt(first, inCell('busy')))).toEqual(['late']);
  });
});

it('applies every command of a namespace that is queued behind its window', async () => {
  const flood = client.in('flood');
  await client.command('PlaceTenant', { tenantId: 'small', cell: 'a' });
  const replies = await Promise.all([
    ...Array.from({ length: 500 }, (_, nth) =>
      flood.command('PlaceTenant', { tenantId: `t-${nth}`, cell: 'a' }),
    ),
    client.command('PlaceTenant', { tenantId: 'small', cell: 'b' }),
  ]);
  expect(replies.filter(({ outcome }) => outcome === 'noop')).toEqual([]);
  expect((await flood.query('ListTenants', {}, { limit: 1_000 })).items).toHaveLength(500);
});

it('gives the client a brief reply on request, and the full one in a retry without it', async () => {
  const [data, commandId] = [{ tenantId: 'terse', cell: 'a' }, randomUUID()];
  const reply = await client.command('PlaceTenant', data, { commandId, brief: true });
  expect(reply).toMatchObject({ brief: true, events: [], record: null });
  expect(await client.command('PlaceTenant', data, { commandId })).toMatchObject({
    outcome: 'duplicate',
    version: reply.version,
    record: { data },
  });
});
