import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// A node's name does not identify its disk. Writes that two nodes acknowledged must survive when
// one of them returns with an empty or outdated disk, in whatever order the others restart.

const count = 20;
const members = ['n1', 'n2', 'n3'];

let cluster: TestCluster;

const place = (at: number): Promise<unknown> =>
  cluster.client.command('PlaceTenant', { tenantId: `t-${at}`, cell: 'eu-1' });

async function placeAll(): Promise<void> {
  for (let at = 0; at < count; at += 1) await place(at);
}

const areAllThere = () =>
  eventually('all that was acknowledged is there', async () => {
    const strictly = { consistency: 'linearizable' } as const;
    for (let at = 0; at < count; at += 1) {
      const { item } = await cluster.client.query('GetTenant', { tenantId: `t-${at}` }, strictly);
      expect(item.data.cell).toBe('eu-1');
    }
    return true;
  });

beforeEach(async () => {
  cluster = await TestCluster.open({ nodes: members });
  await cluster.start(...members);
});
afterEach(() => cluster.close());

describe('a node that restarts', () => {
  it('with an empty disk waits, and logs how to replace it', async () => {
    await cluster.stop('n2');
    await placeAll();
    await cluster.stop('n1', 'n3');
    await rm(cluster.disk('n3'), { recursive: true });

    cluster.launch('n2');
    const emptied = cluster.launch('n3');
    await emptied.says(
      /this disk is empty, but n3 is registered with a different disk.*metactl member replace n3/,
    );

    cluster.launch('n1');
    await cluster.ready('n1', 'n2');
    await areAllThere();
    await place(count);
  });

  it('with an outdated copy of its disk does not participate until it has caught up', async () => {
    await cluster.stop('n3');
    await cp(cluster.disk('n3'), join(cluster.folder, 'copy'), { recursive: true });
    // n2 can recognise the copy only if it has heard from n3 since the copy was made. Being ready
    // does not show that, since n3 may have talked to n1 alone; a commit without n1 does.
    await cluster.stop('n1');
    cluster.launch('n3');
    await cluster.ready('n3');
    await place(count + 1);
    cluster.launch('n1');
    await cluster.ready('n1');
    await cluster.stop('n2');
    await placeAll();
    await cluster.stop('n1', 'n3');
    await rm(cluster.disk('n3'), { recursive: true });
    await cp(join(cluster.folder, 'copy'), cluster.disk('n3'), { recursive: true });

    const [behind, older] = [cluster.launch('n2'), cluster.launch('n3')];
    await older.says(/n2 has seen a later state of this node/);
    expect(behind.text + older.text).not.toMatch(/"msg":"ready"/);

    cluster.launch('n1');
    await cluster.ready(...members);
    await areAllThere();
    await place(count);
  });
});
