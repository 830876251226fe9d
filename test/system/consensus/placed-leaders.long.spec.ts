import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import type { DescribedPartition } from '../../fixtures/cluster/progress.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

const members = ['n1', 'n2', 'n3', 'n4'];
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: members, database: true });
  const env = { METAD_PARTITIONS: '6', METAD_REPLICAS: '3' };
  for (const name of members) {
    cluster.launch(name, { env: { ...env, METAD_ZONE: name === 'n4' ? 'west' : 'east' } });
  }
  await cluster.ready(...members);
});

afterAll(() => cluster.close());

async function countLedUserPartitions(node: string): Promise<number> {
  const { items } = await cluster.admin(node, 'partition.describe');
  const partitions = items as DescribedPartition[];
  return partitions.filter(({ partition, leader }) => partition > 0 && leader === node).length;
}

it('spreads the leaders of an idle, placed cluster over zones and then over nodes', async () => {
  await eventually('each zone leads three partitions', async () => {
    expect(await Promise.all(members.map(countLedUserPartitions))).toEqual([1, 1, 1, 3]);
    return true;
  });
});
