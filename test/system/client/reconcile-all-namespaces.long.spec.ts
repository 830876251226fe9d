import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

const written = {
  kind: 'database',
  about: 'A database of a customer',
  key: ['name'],
  reconciled: true,
  finalizers: ['cloud'],
  fields: { status: { type: 'json', optional: true } },
};

describe.each([
  ['gathered', { METAD_GATHERED_NAMESPACES: '*' }],
  ['spread', SPREAD],
])('a reconciler over all %s namespaces', (_, env) => {
  let cluster: TestCluster;

  beforeAll(async () => {
    cluster = await TestCluster.start({ nodes: 1, partitions: 4, env });
    await cluster.client.admin('kind.apply', { written });
  });
  afterAll(() => cluster.close());

  const put = (namespace, name) => cluster.client.in(namespace).command('PutDatabase', { name });
  const read = async (namespace, name) =>
    ((await cluster.client.in(namespace).find('GetDatabase', { name }))?.item as any)?.data;
  const untilProvisioned = (namespace, name) =>
    eventually(`${name} in ${namespace} is provisioned`, async () => {
      return (await read(namespace, name)).status?.owner === namespace;
    });

  it('serves the others while one namespace is over its quota, and one is emptied and erased', async () => {
    const names = ['a', 'b', 'c', 'd'];
    for (const name of names) {
      for (const namespace of ['acme', 'leaving', 'full']) await put(namespace, name);
    }
    await cluster.client.admin('quota.set', { namespace: 'full', quota: { recordBytes: 1 } });
    const [finalized, errors] = [new Set<string>(), new Set<string>()];
    const reconciler = cluster.client.in('fleet').reconcile(
      'database',
      {
        name: 'provision',
        over: '_all',
        finalizer: 'cloud',
        onError: (error: any, _id, namespace) => errors.add(`${namespace}: ${error.code}`),
      },
      {
        reconcile: ({ namespace }) => ({
          status: { owner: namespace, padding: 'x'.repeat(8_000) },
        }),
        finalize: ({ namespace, id }) => void finalized.add(`${namespace}/${id}`),
      },
    );
    for (const name of names) await untilProvisioned('leaving', name);
    for (const name of names)
      await cluster.client.in('leaving').command('DeleteDatabase', { name });
    for (const name of names) {
      await eventually(`${name} is gone`, async () => (await read('leaving', name)) === undefined);
    }
    const { targets } = await cluster.client.admin('record.erase', { namespace: 'leaving' });
    await eventually('the erasure is complete', async () => {
      return (await cluster.client.admin('retention.check', { targets })).done;
    });

    for (const namespace of ['acme', 'globex']) await put(namespace, 'later');
    for (const name of [...names, 'later']) await untilProvisioned('acme', name);
    await untilProvisioned('globex', 'later');
    expect([...finalized].sort()).toEqual(names.map((name) => `leaving/${name}`));
    expect([...errors]).toEqual(['full: QUOTA_EXCEEDED']);
    const failing = reconciler.status().failing.map(({ namespace }) => namespace);
    expect(failing).toEqual(names.map(() => 'full'));
    await reconciler.close();
  });
});
