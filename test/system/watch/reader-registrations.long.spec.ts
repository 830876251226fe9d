import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { ProcessUnderTest, whileStopped } from '../../fixtures/process-under-test.js';

// The tests share one cluster, and run in order.

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, partitions: 1, env: SPREAD });
});
afterAll(() => cluster.close());

const list = async () => (await cluster.admin('_any', 'reader.list')).items;
const untilListed = (count) =>
  eventually(`${count} readers are listed`, async () => {
    const { items, unavailablePartitions } = await cluster.admin('_any', 'reader.list');
    return unavailablePartitions.length === 0 && items.length === count;
  });
const wait = (options = {}) =>
  cluster.client.waitForReaders('tenant', { timeoutMs: patienceMs, assumeBoundMs: 0, ...options });
const connect = async () => {
  const nats = await connectTo(cluster.broker.url);
  const settings = { namespace: 'prod', subjectPrefix: cluster.broker.prefix, onWarning() {} };
  return { nats, client: await MetadClient.over(nats, settings) };
};

it('removes the readers that close while their leader is frozen, and keeps them away', async () => {
  const { nats, client } = await connect();
  const caches = Array.from({ length: 30 }, () => client.cache('tenant', { reader: 'gateway' }));
  await Promise.all(caches.map((cache) => cache.ready()));
  await untilListed(30);
  const leaderOf = async () =>
    (await cluster.admin('_any', 'partition.describe', { partition: 1 })).items[0].leader;
  const frozen = await leaderOf();
  await whileStopped([cluster.node(frozen).pid], async () => {
    await client.close();
    await nats.close();
    await untilListed(0);
    // The next leader has seen none of the requests.
    const running = cluster.nodes.filter((node) => node !== frozen);
    await cluster.kill(...running);
    await Promise.all(running.map((node) => cluster.launch(node).ready()));
  });
  await cluster.settled();
  // A sweep of the thawed node has ended once it has registered a forgotten reader of its own again.
  const witnesses = Array.from({ length: 30 }, () =>
    cluster.client.cache('resource', { reader: 'witness' }),
  );
  await untilListed(30);
  await cluster.admin('_any', 'reader.forget', { namespace: 'prod', reader: 'witness' });
  await untilListed(30);
  await Promise.all(witnesses.map((cache) => cache.close()));
  await untilListed(0);
  expect(await wait()).toMatchObject({ done: true, covered: [] });
});

it('shows a failed onChange in the list and the wait', async () => {
  const onChange = () => Promise.reject(new Error('the reload failed'));
  const cache = cluster.client.cache('tenant', { reader: 'proxy', onChange, onError() {} });
  await cache.ready();
  await untilListed(1);
  await cluster.client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
  const failure = expect.stringContaining('acme: the reload failed');
  const metactl = (line) => cluster.metactl(`reader ${line} -n prod`.split(' '));
  expect(await metactl('wait tenant --allow-failures')).toMatchObject({ code: 0, err: failure });
  expect(await metactl('list')).toMatchObject({ code: 0, out: failure });
  const strict = await eventually('a node answers in time', async () => {
    const run = await metactl('wait tenant --timeout 1s');
    return run.code !== 5 && run;
  });
  expect(strict).toMatchObject({ code: 7, err: failure });
  await cache.close();
  await untilListed(0);
});

it('keeps a cut-off reader through --keep-history, and names it in another restore', async () => {
  const { nats, client } = await connect();
  await client.cache('tenant', { reader: 'lost', instance: 'pod-7', onError() {} }).ready();
  await untilListed(1);
  await nats.close();
  await client.close();
  const backup = join(cluster.folder, 'backup');
  async function backUpAndRestore(name, ...flags) {
    expect(await cluster.metactl(['backup', 'create', backup])).toMatchObject({ code: 0 });
    const env = {
      METAD_NODE: 'n1',
      METAD_CLUSTER: cluster.broker.cluster,
      METAD_DATA_DIR: join(cluster.folder, name),
    };
    const restore = new ProcessUnderTest(
      currentBuild.node,
      ['restore', backup, '--members', 'n1', ...flags],
      env,
    );
    expect([await restore.exited(), restore.text]).toEqual([0, expect.any(String)]);
    return { env, text: restore.text };
  }
  expect((await backUpAndRestore('unpaused')).text).toContain(
    'lost of tenant in prod, without maxStaleMs: pod-7/',
  );

  expect(await cluster.metactl(['cluster', 'pause-writes'])).toMatchObject({ code: 0 });
  const { env, text } = await backUpAndRestore('paused', '--partitions', '3', '--keep-history');
  expect(text).toContain('named readers that stay registered: 1');
  await cluster.kill(...cluster.nodes);
  await cluster.launch('n1', { members: ['n1'], env: { ...env, METAD_PARTITIONS: '3' } }).ready();
  const onProgress = ({ reason }) => {
    throw new Error(reason);
  };
  await expect(wait({ onProgress })).rejects.toThrow(/lost pod-7\/\w+ is missing/);
  expect(await list()).toMatchObject([{ reader: 'lost', state: 'missing' }]);
  await cluster.client.cache('tenant', { reader: 'lost', instance: 'pod-7' }).ready();
  expect((await wait()).covered).toEqual([{ reader: 'lost', answered: 1, expired: 0 }]);
});
