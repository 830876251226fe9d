import { afterAll, beforeAll, expect, it } from '@jest/globals';
import {
  ann,
  CUSTOMER,
  DECLARATIONS,
  describeSecretFields,
} from '../../contract/secret-fields.suite.js';
import {
  generateFieldKey,
  startClusterWithKeys,
  writeKeys,
} from '../../fixtures/cluster/field-keys.js';
import type { TestCluster } from '../../fixtures/cluster/test-cluster.js';

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startClusterWithKeys([generateFieldKey()]);
  await cluster.admin('_any', 'kind.apply', { written: CUSTOMER });
});
afterAll(() => cluster?.close());

describeSecretFields('on a node', () => cluster.client);

it('updates the other fields of a record whose key is gone', async () => {
  const customers = cluster.client.kind(CUSTOMER);
  await customers.put(ann);
  const { data: before } = await customers.get('ann');
  writeKeys(cluster, [generateFieldKey()]);
  await cluster.admin('_any', 'secret.activate');
  // A running node keeps a key that is in use.
  await cluster.restart('n1');
  await expect(customers.reveal('ann')).rejects.toMatchObject({
    details: { rule: 'secret-key-missing' },
  });
  await expect(customers.put(before)).rejects.toThrow('which this node lacks');

  for (const [plan, kind] of DECLARATIONS) {
    await cluster.client.kind(kind).update('ann', (data) => ({ ...data, plan }));
    expect((await customers.get('ann')).data).toEqual({ ...before, plan });
  }
  await cluster.client.update('customer', 'ann', (data) => ({ ...data, ...ann }));
  expect((await customers.reveal('ann')).data).toEqual(ann);
});
