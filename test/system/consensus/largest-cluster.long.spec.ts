import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// Tests the extremes that the settings allow: more nodes than voters, the maximum number of
// partitions and the longest node names, so that every message has its maximum size.

const partitions = 4_096;
const members = Array.from({ length: 6 }, (_, at) => `${at + 1}`.padEnd(64, 'n'));

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: members, partitions, env: SPREAD });
  await cluster.start(...members);
});

afterAll(() => cluster.close());

describe('the largest cluster', () => {
  it('becomes ready, takes commands and answers on every node', async () => {
    const ids = Array.from({ length: 40 }, (_, at) => `t-${at}`);
    for (const tenantId of ids)
      await cluster.client.command('PlaceTenant', { tenantId, cell: 'eu-1' });
    const strictly = { consistency: 'linearizable' } as const;
    for (const tenantId of ids) {
      const { item } = await cluster.client.query('GetTenant', { tenantId }, strictly);
      expect(item.data.cell).toBe('eu-1');
    }
  });
});
