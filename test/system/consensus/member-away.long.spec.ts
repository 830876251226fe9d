import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

const first = ['n1', 'n2', 'n3'];
const voters = ['n2', 'n3', 'n4'];

let cluster: TestCluster;

beforeEach(async () => {
  cluster = await TestCluster.open({ nodes: first });
  await cluster.start(...first);
});
afterEach(() => cluster.close());

async function transferToNewMember() {
  const reply = await cluster.admin('n2', 'partition.transfer', { partition: 0, to: 'n4' });
  return reply['leader'] === 'n4';
}

describe('a member that was down while another one joined', () => {
  it('accepts the new member, even as the leader of partition 0', async () => {
    await cluster.stop('n1');
    await cluster.admin('_any', 'member.add', { node: 'n4' });
    // This setting lets n4 remain the leader of partition 0.
    cluster.launch('n4', { env: { METAD_LEADERS: 'apart' } });
    await cluster.ready('n4');
    await cluster.admin('n2', 'partition.pin', { partition: 0, voters });
    await eventually('n4 leads partition 0', transferToNewMember);
    cluster.launch('n1');
    await cluster.ready('n1');
    // An election may have replaced n4 in the meantime.
    await eventually('n1 follows n4', async () => {
      await transferToNewMember();
      const { items } = await cluster.admin('n1', 'partition.describe', { partition: 0 });
      expect(items).toMatchObject([{ leader: 'n4', voters }]);
      return true;
    });
  });
});

describe('drained nodes', () => {
  it('serve again when the last undrained node dies', async () => {
    for (const name of ['n1', 'n2']) {
      expect(await cluster.admin(name, 'node.drain')).toMatchObject({ state: 'drained' });
    }
    await cluster.kill('n3');
    const placed = await cluster.client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    expect(placed.outcome).toBe('applied');
  });
});
