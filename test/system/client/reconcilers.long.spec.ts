import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

// The cluster has four nodes and three replicas, so some snapshots come from other nodes.

const written = {
  kind: 'workload',
  about: 'What a tenant asked for',
  key: ['name'],
  reconciled: true,
  finalizers: ['cloud'],
  fields: {
    cpu: { type: 'integer' },
    // A record that is created again gets another machine, so a missed cleanup remains visible.
    life: { type: 'integer' },
    status: { type: 'object', optional: true, fields: { address: { type: 'text' } } },
  },
};

let cluster: TestCluster;
const workers: ProcessUnderTest[] = [];
/** The state of the outside system: the CPUs of each machine. */
const machines = new Map<string, number>();
let highestFence = 0;
let killedFence = 0;
let kill: { method: string; requestsLeft: number } | null = null;

const cloud = createServer(({ method, url }, response) => {
  const { pathname, searchParams } = new URL(url!, 'http://127.0.0.1');
  const machine = pathname.slice(1);
  const parameter = (name) => Number(searchParams.get(name));
  if (parameter('fence') < highestFence) return void response.writeHead(409).end('old fence');
  highestFence = parameter('fence');
  if (machine === 'broken.0') return void response.writeHead(500).end('out of order');
  if (method === 'PUT') machines.set(machine, parameter('cpu'));
  else machines.delete(machine);
  if (kill !== null && kill.method === method && --kill.requestsLeft === 0) {
    // The worker dies after its request has taken effect, and before it can record the result.
    workers.find(({ pid }) => pid === parameter('pid'))!.signal('SIGKILL');
    startWorker();
    killedFence = highestFence;
    kill = null;
  }
  response.end(`${machine}:${parameter('cpu')}`);
});

function startWorker() {
  const { url: servers, prefix: subjectPrefix } = cluster.broker;
  const cloudUrl = `http://127.0.0.1:${(cloud.address() as AddressInfo).port}`;
  const options = JSON.stringify({ servers, subjectPrefix, namespace: 'prod', cloudUrl });
  workers.push(
    new ProcessUnderTest(join(import.meta.dirname, 'coordination/reconciler.mjs'), [options], {}),
  );
}

function killWorkerAfter(requestsLeft, method) {
  kill = { method, requestsLeft };
  return eventually('a worker is killed', () => kill === null);
}

async function forEach(names: string[], action) {
  for (let at = 0; at < names.length; at += 50)
    await Promise.all(names.slice(at, at + 50).map(action));
}

beforeAll(async () => {
  await once(cloud.listen(0, '127.0.0.1'), 'listening');
  cluster = await TestCluster.start({ nodes: 4, env: { ...SPREAD, METAD_REPLICAS: '3' } });
  expect(await cluster.admin('_any', 'kind.apply', { written })).not.toHaveProperty('error');
  await cluster.settled();
});
afterAll(async () => {
  kill = null;
  await Promise.all(workers.map((worker) => worker.kill()));
  cloud.close();
  await cluster.close();
});

it('every node serves a linearizable snapshot with the latest write', async () => {
  for (const node of cluster.nodes) {
    await cluster.client.command('PlaceTenant', { tenantId: node, cell: 'c' });
    const snapshot = await eventually(`a snapshot of ${node}`, async () => {
      const query = 'kind=tenant&from=snapshot&consistency=linearizable';
      const { body } = await fetch(`${cluster.httpOf(node)}/api/v1/watch/prod?${query}`);
      let text = '';
      for await (const chunk of body!.pipeThrough(new TextDecoderStream())) {
        text += chunk;
        if (text.includes('snapshot-end')) return text.split('snapshot-end')[0];
      }
      throw new Error(text);
    });
    expect(snapshot).toContain(`"id":"${node}"`);
  }
});

it('the outside system ends equal to 1,000 records while workers and nodes are killed', async () => {
  const { client } = cluster;
  const wanted = new Map();
  const put = (name, cpu, life = 0) => {
    wanted.set(name, { machine: `${name}.${life}`, cpu });
    return client.command('PutWorkload', { name, cpu, life });
  };
  const remove = (name) => {
    wanted.delete(name);
    return client.command('DeleteWorkload', { name });
  };
  const createAgain = async (name) => {
    await eventually(`${name} is gone`, async () => !(await client.find('GetWorkload', { name })));
    await put(name, 4, 1);
  };
  const names = Array.from({ length: 1_000 }, (_, at) => `w${at}`);
  const every = (step, offset) => names.filter((_, at) => at % step === offset);

  await client.command('PutWorkload', { name: 'broken', cpu: 1, life: 0 });
  startWorker();
  startWorker();
  await Promise.all([killWorkerAfter(400, 'PUT'), forEach(names, (name) => put(name, 1))]);

  const first = await cluster.busiest();
  await Promise.all([
    killWorkerAfter(100, 'DELETE'),
    forEach(every(4, 0), remove),
    forEach(every(4, 1), (name) => put(name, 2)),
    cluster.kill(first),
  ]);
  await cluster.start(first);

  // The second node dies while a worker is leading, and its writes and watch are in use.
  const second = await cluster.busiest();
  await eventually('a worker has taken over', () => highestFence > killedFence);
  await Promise.all([
    cluster.kill(second),
    forEach(every(8, 0), createAgain),
    forEach(every(2, 1), (name) => put(name, 3)),
    forEach(every(8, 2), (name) => put(name, 5).then(() => remove(name))),
  ]);

  const cache = client.cache('workload' as 'tenant', { consistency: 'linearizable' });
  await cache.ready();
  const records = () => [...cache.all()].map(({ data }): any => data);
  await eventually('all other records are reconciled', () => {
    const unfinished = records().filter((data) => data.observedGeneration !== data.generation);
    if (unfinished.map(({ name }) => name).join() === 'broken') return true;
    throw new Error(`${unfinished.length} are not:\n${workers.map(({ text }) => text).join('\n')}`);
  });
  const expected = [...wanted.values()];
  expect(Object.fromEntries(machines)).toEqual(
    Object.fromEntries(expected.map(({ machine, cpu }) => [machine, cpu])),
  );
  expect(
    records()
      .flatMap(({ status }) => status?.address ?? [])
      .sort(),
  ).toEqual(expected.map(({ machine, cpu }) => `${machine}:${cpu}`).sort());
  await eventually('the failure is reported', () =>
    workers.some(({ text }) => text.includes('broken: out of order')),
  );
});
