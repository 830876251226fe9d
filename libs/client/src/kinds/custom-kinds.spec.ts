import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { defineKind } from '@metad/kinds';
import { loadKeyHashFunction, PartitionMap } from '@metad/contract';
import { MetadClient } from '../metad-client.js';
import { MemoryBroker, type MemoryConnection } from '../testing/index.js';

/** A declaration in the form that `kind.show` returns. */
const gpuPool = defineKind({
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  partitionKey: 'kinds/gpu-pool/{namespace}/{region}',
  fields: {
    size: { type: 'integer', index: true },
    node: { type: 'text', optional: true, index: true },
  },
  commands: { PutGpuPool: 'put', DeleteGpuPool: 'delete' },
  events: { GpuPoolChanged: 'put', GpuPoolDeleted: 'delete' },
});
const a100 = { region: 'eu', pool: 'a100' };
const record = { kind: 'gpu-pool', namespace: 'prod', id: 'eu/a100', data: { ...a100, size: 8 } };

let broker: MemoryBroker;
let connection: MemoryConnection;

beforeEach(async () => {
  await loadKeyHashFunction();
  broker = new MemoryBroker();
  connection = broker.connect();
  const { data: map } = PartitionMap.withEqualRanges(4);
  broker.answer('metad.v1.admin._any.cluster.map', () => ({ incarnation: 'aa', map }));
  const written = { outcome: 'applied', version: 1, events: [], position: 'm1.aa.1.1', record };
  for (const command of ['metad.v1.cmd.*.*', 'metad.v1.p.*.cmd']) {
    broker.answer(command, () => written);
  }
  for (const query of ['metad.v1.query.*.*', 'metad.v1.p.*.query']) {
    broker.answer(query, () => ({ item: record, items: [record], position: '', lagMs: 0 }));
  }
});
afterEach(() => connection.close());

const subjects = () =>
  broker.published.map(({ subject }) => subject).filter((one) => one.startsWith('metad.v1.'));

describe('a kind declaration passed to the client', () => {
  it('gives typed requests that go to the partition leader', async () => {
    const metad = await MetadClient.over(connection, { namespace: 'prod', kinds: [gpuPool] });
    await metad.command('PutGpuPool', { ...a100, size: 8 });
    await metad.command('PutGpuPool', { ...a100, size: 8 });
    const { item } = await metad.query('GetGpuPool', a100);
    const size: number = item.data.size;
    const nodes: (string | undefined)[] = [];
    for await (const { data } of metad.each('ListGpuPools', { node: 'n1' })) nodes.push(data.node);
    expect([size, nodes]).toEqual([8, [undefined]]);
    const direct = subjects().filter((subject) => subject.startsWith('metad.v1.p.'));
    expect(direct).toEqual([
      expect.stringMatching(/^metad\.v1\.p\.(\d)\.cmd$/),
      expect.stringMatching(/^metad\.v1\.p\.(\d)\.query$/),
    ]);
  });

  it('is optional: commands of other kinds go through any node', async () => {
    const metad = await MetadClient.over(connection, { namespace: 'prod' });
    await metad.command('AssignResource', { tenantId: 'acme', resourceId: 'db', node: 'n1' });
    const reply = await metad.command('PutGpuPool', { ...a100, size: 8 });
    expect(reply.record).toEqual(record);
    expect(subjects().at(-1)).toBe('metad.v1.cmd.prod.PutGpuPool');
  });
});
