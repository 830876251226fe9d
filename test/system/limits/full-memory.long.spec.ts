import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import type { TestNode } from '../../fixtures/cluster/test-node.js';

// Clients fill a node that has little memory as fast as they can. The node must reject growth
// before it runs out, keep serving requests that add no data, and restart with all its data.

const MEMORY_MIB = 384;
const clients = 16;

let cluster: TestCluster;
let node: TestNode;

const start = async (): Promise<void> => {
  const env = {
    METAD_MEMORY_MAX: `${MEMORY_MIB}MiB`,
    // The heap size that V8 picks in a container of this size.
    NODE_OPTIONS: `--max-old-space-size=${MEMORY_MIB / 2}`,
  };
  node = await cluster.launch('n1', { env }).ready();
};

beforeAll(async () => {
  cluster = await TestCluster.open();
  await start();
});
afterAll(() => cluster.close());

interface Answer {
  readonly outcome?: string;
  readonly item?: { readonly data: object } | null;
  readonly error?: { readonly code: string; readonly details: Readonly<Record<string, unknown>> };
}

async function ask(path: string, body: object): Promise<Answer> {
  const response = await fetch(`${node.http}/api/v1/${path}`, {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(body),
  });
  return (await response.json()) as Answer;
}
const send = (command: string, data: object, namespace = 'prod'): Promise<Answer> =>
  ask(`commands/${namespace}/${command}`, { commandId: randomUUID(), data });

const resource = (of: number, at: number) => ({ tenantId: `t${of}`, resourceId: `r${at}` });
const labels = Object.fromEntries(
  Array.from({ length: 60 }, (_, at) => [`l${at}`, 'x'.repeat(240)]),
);
/** Returns a batch of twelve steps. With `labels`, each record is 15 KiB. */
const steps = (command: string, of: number, data: object): object => ({
  commands: Array.from({ length: 12 }, (_, at) => ({
    command,
    data: { ...resource(of, at), ...data },
  })),
});

let filled = 0;
/** Writes large records until the node rejects one, and returns that error reply. */
async function fill(): Promise<Answer> {
  let refused: Answer | null = null;
  const client = async (): Promise<void> => {
    while (refused === null) {
      const answer = await send('Batch', steps('AssignResource', filled++, { node: 'n', labels }));
      if (answer.error !== undefined) refused = answer;
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  return refused as unknown as Answer;
}

const memoryLine = async (): Promise<string> => {
  const text = await (await fetch(`${node.http}/readyz?verbose`)).text();
  return text.split('\n').find((line) => line.includes('memory')) ?? '';
};
/** Returns the peak resident memory of the node, in MiB. */
const peakMib = (): number =>
  Number(/VmHWM:\s+(\d+) kB/.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))?.[1]) / 1024;

it('a node with full memory rejects only commands that add data', async () => {
  const mine = { tenantId: 'acme', resourceId: 'db-1' };
  const instance = { service: 'web', instanceId: 'i1' };
  await send('AssignResource', { ...mine, node: 'node-a' });
  await send('ClaimOwnership', { ...mine, owner: 'worker-7', ttlMs: 3_600_000 });
  await send('RegisterInstance', { ...instance, address: 'a', port: 1, ttlMs: 3_600_000 });

  const { error } = await fill();
  expect(error).toMatchObject({ code: 'STORAGE_FULL', details: { limit: 'memory' } });
  // A garbage collection may free enough memory between the rejection and the probe.
  await eventually('the probe reports full memory', async () => {
    await fill();
    return (await memoryLine()).includes('cannot add or enlarge records');
  });
  expect(await send('ClaimOwnership', { ...mine, owner: 'worker-7' })).not.toHaveProperty('error');
  const renewal = { service: 'web', instanceIds: ['i1'] };
  expect(await send('RenewInstances', renewal)).not.toHaveProperty('error');
  expect(await send('DeregisterInstance', instance)).toMatchObject({ outcome: 'applied' });
  expect(peakMib()).toBeLessThan(MEMORY_MIB);
});

it('a full node does not keep the requests that it rejects', async () => {
  // A node remembers its latest 256 rejections for the dashboard.
  for (let rejected = 0; rejected < 300; rejected += clients) await fill();
  expect(peakMib()).toBeLessThan(MEMORY_MIB);
});

it('a full node serves after a restart, and accepts records again once others are removed', async () => {
  node.signal('SIGKILL');
  await node.exited();
  await start();
  const params = resource(0, 11);
  const { item } = await ask('queries/prod/GetResource', { params });
  expect(item?.data).toEqual({ ...params, node: 'n', labels });

  for (let of = 0; of < filled; of += 1) await send('Batch', steps('ReleaseResource', of, {}));
  await eventually('room for a record', async () => {
    const { outcome } = await send('AssignResource', { ...params, node: 'n', labels });
    return outcome === 'applied';
  });
  expect(await fill()).toMatchObject({ error: { code: 'STORAGE_FULL' } });
  expect(peakMib()).toBeLessThan(MEMORY_MIB);
});

it('one namespace cannot fill a shared node: it must leave as much room as it uses', async () => {
  for (let of = 0; of < filled; of += 1) await send('Batch', steps('ReleaseResource', of, {}));
  const other = { tenantId: 'other', cell: 'eu', labels };
  await eventually('room for another namespace', async () => {
    return (await send('PlaceTenant', other, 'test')).outcome === 'applied';
  });
  // Uncollected garbage may briefly fill the memory for all namespaces.
  await eventually('who fills it is told to leave room', async () => {
    return (await fill()).error?.details['limit'] === 'room';
  });
  for (let at = 0; at < 100; at += 1) {
    await eventually('there is room for the other', async () => {
      const { outcome } = await send('PlaceTenant', { ...other, tenantId: `t${at}` }, 'test');
      return outcome !== undefined;
    });
  }
});
