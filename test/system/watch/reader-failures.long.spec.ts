import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

// The tests of each layout share one cluster, and run in order.

describe.each([
  ['a gathered namespace', 3, { METAD_GATHERED_NAMESPACES: 'prod' }],
  ['a spread namespace with a replication factor', 4, { ...SPREAD, METAD_REPLICAS: '3' }],
])('named readers of %s', (_, nodes, env) => {
  let cluster: TestCluster;
  let caches;
  let moves = 0;

  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes, partitions: 4, env });
    caches = Array.from({ length: 12 }, (_, at) =>
      cluster.client.cache(
        'tenant',
        at % 2 ? { reader: 'billing', maxStaleMs: 120_000 } : { reader: 'gateway' },
      ),
    );
    await Promise.all(caches.map((cache) => cache.ready()));
  });
  afterAll(() => cluster.close());

  const list = async () => (await cluster.admin('_any', 'reader.list')).items;
  const untilListed = (count) =>
    eventually(`${count} readers are listed`, async () => (await list()).length === count);

  async function moveAndWait(options = {}) {
    moves += 1;
    const [tenants, cell] = [['a', 'b', 'c', 'd'], `c${moves}`];
    const commands = tenants.map((tenantId) => ({
      command: 'PlaceTenant',
      data: { tenantId, cell },
    }));
    const { position } = await cluster.client.command('Transaction', { commands });
    // A wait without a position also covers this entry, of which no watch gets a message.
    await cluster.client.in('other').command('PlaceTenant', { tenantId: cell, cell });
    const result = await cluster.client.waitForReaders('tenant', {
      ...(moves % 2 === 0 && { position }),
      timeoutMs: 100_000,
      ...options,
    });
    const cells = caches.flatMap((cache) => tenants.map((id) => cache.get(id).data.cell));
    expect([...new Set(cells)]).toEqual([cell]);
    expect(result.covered).toEqual([
      { reader: 'billing', answered: 6, expired: 0 },
      { reader: 'gateway', answered: 6, expired: 0 },
    ]);
    return result;
  }

  it('have a transaction when its wait returns, and use no quota', async () => {
    await untilListed(12);
    for (let round = 0; round < 6; round += 1) await moveAndWait();
    const { items } = await cluster.admin('_any', 'quota.list');
    expect(items.find(({ namespace }) => namespace === 'prod')).toMatchObject({ records: 4 });
  });

  it('are awaited while a node is frozen, and after it is killed', async () => {
    const name = await cluster.busiest();
    cluster.node(name).signal('SIGSTOP');
    expect((await moveAndWait()).silentNodes).toContain(name);
    await cluster.kill(name);
    await moveAndWait();
    await cluster.start(name);
  });

  it('stay registered through a trim and a restart of all nodes, until they are forgotten', async () => {
    const nats = await connectTo(cluster.broker.url);
    const settings = {
      namespace: 'prod',
      subjectPrefix: cluster.broker.prefix,
      onWarning: () => {},
    };
    const lost = await MetadClient.over(nats, settings);
    await lost.cache('tenant', { reader: 'lost', onError: () => {} }).ready();
    await untilListed(13);
    await nats.close();
    await lost.close();
    expect(await cluster.admin('_any', 'retention.trim', { before: 'now' })).toHaveProperty(
      'items',
    );
    await cluster.kill(...cluster.nodes);
    await cluster.start(...cluster.nodes);

    const controller = new AbortController();
    const onProgress = ({ pending }) =>
      pending.length === 1 &&
      controller.abort(new Error(`${pending[0].reader} is ${pending[0].state}`));
    await expect(moveAndWait({ signal: controller.signal, onProgress })).rejects.toThrow(
      'lost is missing',
    );
    await cluster.admin('_any', 'reader.forget', { namespace: 'prod', reader: 'lost' });
    await moveAndWait();
  });

  it('register again after a restore, and get time to do so', async () => {
    const [backup, METAD_DATA_DIR] = ['backup', 'restored'].map((name) =>
      join(cluster.folder, name),
    );
    expect(await cluster.metactl(['backup', 'create', backup])).toMatchObject({ code: 0 });
    await cluster.kill(...cluster.nodes);
    const settings = { METAD_NODE: 'n1', METAD_CLUSTER: cluster.broker.cluster, METAD_DATA_DIR };
    const restore = new ProcessUnderTest(
      currentBuild.node,
      ['restore', backup, '--members', 'n1'],
      settings,
    );
    expect([await restore.exited(), restore.text]).toEqual([0, expect.any(String)]);
    await cluster.launch('n1', { members: ['n1'], env: settings }).ready();
    await untilListed(12);
    const onProgress = ({ reason }) => {
      throw new Error(reason);
    };
    await expect(moveAndWait({ assumeBoundMs: 3_600_000, onProgress })).rejects.toThrow(
      'after a restore',
    );
    await moveAndWait({ assumeBoundMs: 1_000 });
  });
});
