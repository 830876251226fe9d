import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { eventually } from '../fixtures/eventually.js';
import { NamedNodes } from '../fixtures/secured/named-nodes.js';

const first = ['n1', 'n2', 'n3'];
const voters = ['n2', 'n3', 'n4'];

let nodes: NamedNodes;

beforeEach(async () => {
  nodes = await NamedNodes.open('member-away');
  for (const name of first) nodes.launch(name, first);
  await nodes.ready(...first);
});
afterEach(() => nodes.close());

describe('a member that was down while another one joined', () => {
  it('accepts the new member, even as the leader of partition 0', async () => {
    await nodes.stop('n1');
    await nodes.admin('_any', 'member.add', { node: 'n4' });
    // This setting lets n4 remain the leader of partition 0.
    nodes.launch('n4', first, { METAD_LEADERS: 'apart' });
    await nodes.ready('n4');
    await nodes.admin('n2', 'partition.pin', { partition: 0, voters });
    await eventually('n4 leads partition 0', async () => {
      const reply = await nodes.admin('n2', 'partition.transfer', { partition: 0, to: 'n4' });
      return reply['leader'] === 'n4';
    });
    nodes.launch('n1', first);
    await nodes.ready('n1');
    const { items } = await nodes.admin('n1', 'partition.describe', { partition: 0 });
    expect(items).toMatchObject([{ leader: 'n4', voters }]);
  });
});

describe('drained nodes', () => {
  it('serve again when the last undrained node dies', async () => {
    for (const name of ['n1', 'n2']) {
      expect(await nodes.admin(name, 'node.drain')).toMatchObject({ state: 'drained' });
    }
    await nodes.kill('n3');
    const placed = await nodes.client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    expect(placed.outcome).toMatch(/applied|duplicate/);
  });
});
