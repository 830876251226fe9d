import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../../fixtures/process-under-test.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import type { TestNode } from '../../../fixtures/cluster/test-node.js';
import { execute } from '../../../fixtures/test-database.js';

// One backup is restored several times. None of the resulting incarnations descends from another.

const members = ['n1', 'n2', 'n3'];
const metad = fileURLToPath(new URL('../../../../dist/src/main.js', import.meta.url));
const db = { tenantId: 'acme', resourceId: 'db' };
const SUPERSEDED = /the cluster was restored or recovered without this disk/;

let cluster: TestCluster;
let backup: string;
let lostFence: number;
const running: TestNode[] = [];

function launch(disks: string, name: string, names = members): TestNode {
  const env = { METAD_DATA_DIR: join(cluster.folder, disks, name) };
  const node = cluster.launch(name, { members: names, env });
  running.push(node);
  return node;
}

async function restore(disks: string, name: string, names = members): Promise<void> {
  const restoring = new ProcessUnderTest(metad, ['restore', backup], {
    METAD_NODE: name,
    METAD_MEMBERS: names.join(','),
    METAD_CLUSTER: cluster.broker.cluster,
    METAD_DATA_DIR: join(cluster.folder, disks, name),
  });
  expect([await restoring.exited(), restoring.text]).toEqual([0, expect.stringContaining(name)]);
}

async function expectSuperseded(...stopping: readonly TestNode[]): Promise<void> {
  for (const node of stopping) {
    await node.says(SUPERSEDED);
    expect(await node.exited()).toBe(1);
  }
}

/** Returns the fence of the restored owner, once a look-up, a list and SQL agree on it. */
const restoredFence = (): Promise<number> =>
  eventually('the tables show the restored owner', async () => {
    const { item } = await cluster.client.query('GetResource', db);
    const { items } = await cluster.client.query('ListResources', {});
    const rows = await execute(
      cluster.database.url,
      'SELECT owner, fence::float8 FROM metad.resource',
    );
    expect(items).toMatchObject([{ owner: 'a', fence: item.fence }]);
    expect(rows).toEqual([{ owner: 'a', fence: item.fence }]);
    return item.fence ?? 0;
  });

async function transferTo(to: string): Promise<number> {
  const { fence } = await cluster.client.command('TransferOwnership', { ...db, from: 'a', to });
  return fence ?? Infinity;
}

const stopAll = async (): Promise<void> => {
  for (const node of running) node.signal('SIGKILL');
  await Promise.all(running.splice(0).map((node) => node.exited()));
};

beforeAll(async () => {
  cluster = await TestCluster.open({ database: true });
  backup = join(cluster.folder, 'backup');
  launch('original', 'n1', ['n1']);
  await cluster.ready('n1');
  await cluster.client.command('AssignResource', { ...db, node: 'n1' });
  await cluster.client.command('ClaimOwnership', { ...db, owner: 'a' });
  const created = await cluster.metactl(['backup', 'create', backup]);
  expect(created).toMatchObject({ code: 0 });
  lostFence = await transferTo('b');
  await stopAll();
});
afterEach(stopAll);
afterAll(() => cluster.close());

describe('a backup that is restored twice', () => {
  it('gives one history with rising fences, although a majority of the first one returns', async () => {
    await restore('first', 'n1');
    launch('first', 'n1');
    await cluster.ready('n1');
    expect(await restoredFence()).toBeGreaterThan(lostFence);
    for (const name of ['n2', 'n3']) launch('first', name);
    await cluster.ready('n2', 'n3');
    const firstFence = await transferTo('c');
    await stopAll();

    await restore('second', 'n1');
    launch('second', 'n1');
    await cluster.ready('n1');
    await expectSuperseded(launch('first', 'n2'), launch('first', 'n3'));
    expect(await restoredFence()).toBeGreaterThan(firstFence);

    // The old disks stay out even when no node of the newer history is there to tell them.
    await stopAll();
    await expectSuperseded(launch('first', 'n2'));
  });

  it('serves from the last restore if it was restored on every node', async () => {
    for (const name of members) await restore('every', name);
    const [n1, n2] = members.map((name) => launch('every', name)) as [TestNode, TestNode];
    await expectSuperseded(n1, n2);
    await cluster.ready('n3');
    expect(await restoredFence()).toBeGreaterThan(lostFence);
    launch('empty', 'n1');
    await cluster.ready('n1');
  });

  it('stops the older history even if the two have no node name in common', async () => {
    await restore('apart', 'x1', ['x1']);
    const older = launch('apart', 'x1', ['x1']);
    await restore('apart', 'y1', ['y1']);
    await cluster.ready('x1');
    launch('apart', 'y1', ['y1']);
    await expectSuperseded(older);
    await cluster.ready('y1');
  });
});
