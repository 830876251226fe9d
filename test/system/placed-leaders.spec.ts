import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { eventually } from '../fixtures/eventually.js';
import { NamedNodes } from '../fixtures/secured/named-nodes.js';
import { openTestDatabase, type TestDatabase } from '../fixtures/test-database.js';
import type { DescribedPartition } from '../fixtures/whole-cluster.js';

const members = ['n1', 'n2', 'n3', 'n4'];
let nodes: NamedNodes;
let database: TestDatabase;

beforeAll(async () => {
  nodes = await NamedNodes.open('placed-leaders');
  database = await openTestDatabase();
  const env = { METAD_PARTITIONS: '6', METAD_REPLICAS: '3', DATABASE_URL: database.url };
  for (const name of members) {
    nodes.launch(name, members, { ...env, METAD_ZONE: name === 'n4' ? 'west' : 'east' });
  }
  await nodes.ready(...members);
});

afterAll(async () => {
  await nodes.close();
  await database.close();
});

async function countLedUserPartitions(node: string): Promise<number> {
  const { items } = await nodes.admin(node, 'partition.describe');
  const partitions = items as DescribedPartition[];
  return partitions.filter(({ partition, leader }) => partition > 0 && leader === node).length;
}

it('spreads the leaders of an idle, placed cluster over zones and then over nodes', async () => {
  await eventually('each zone leads three partitions', async () => {
    expect(await Promise.all(members.map(countLedUserPartitions))).toEqual([1, 1, 1, 3]);
    return true;
  });
});
