import { renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { currentBuild } from '../../cluster/process/release-builds.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { expectMetactl, LayoutChange } from '../../fixtures/cluster/layout-change.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';

// The tests share one node, and run in order.

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({ database: true, env: SPREAD });
});
afterAll(() => cluster.close());

// A restore rejects a UUIDv7 from the first seconds after the backup.
const place = (tenantId, cell) =>
  cluster.client.command('PlaceTenant', { tenantId, cell }, { commandId: crypto.randomUUID() });
const ask = (name, params, options) =>
  cluster.client.newSession().query(name, params, { consistency: 'linearizable', ...options });
const history = (options) => ask('GetHistory', { kind: 'tenant', id: 'acme' }, options);
const cellsAfter = async (cursor?) =>
  (await history({ cursor })).items.map(({ record }) => record.data.cell);
const refusal = { code: 'INCARNATION_CHANGED', message: expect.stringContaining('first page') };

it('continues after a restore, unless the restore has dropped the change of the cursor', async () => {
  const backup = join(cluster.folder, 'backup');
  for (const cell of ['a', 'b']) await place('acme', cell);
  await expectMetactl(cluster, `backup create ${backup}`);
  for (const cell of ['lost-1', 'lost-2']) await place('acme', cell);
  const [kept, dropped] = await Promise.all([1, 3].map((limit) => history({ limit })));

  await cluster.stop('n1');
  renameSync(cluster.disk('n1'), join(cluster.folder, 'former'));
  const line = `restore ${backup} --node n1 --data-dir ${cluster.disk('n1')}`;
  expect(await new ProcessUnderTest(currentBuild.node, line.split(' '), {}).exited()).toBe(0);
  await cluster.start('n1');
  await place('acme', 'c');
  await cluster.jobsEnded();
  await cluster.settled();

  expect(await cellsAfter(kept.cursor)).toEqual(['b', 'c']);
  await expect(cellsAfter(dropped.cursor)).rejects.toMatchObject(refusal);
});

it('is refused after a change of the layout, unlike the cursors of lists', async () => {
  await place('zeta', 'a');
  const lists = [
    ['ListTenants', {}],
    ['ChangedSince', { since: '2000-01-01T00:00:00Z' }],
  ];
  const pages = await Promise.all(lists.map(([name, params]) => ask(name, params, { limit: 1 })));
  const { cursor } = await history({ limit: 1 });

  await new LayoutChange(cluster, '--partitions 3').run();

  await expect(cellsAfter(cursor)).rejects.toMatchObject(refusal);
  expect(await cellsAfter((await history({ limit: 1 })).cursor)).toEqual(['b', 'c']);
  for (const [at, [name, params]] of lists.entries()) {
    const { items } = await ask(name, params, { cursor: pages[at].cursor });
    expect(items).toMatchObject([{ id: 'zeta' }]);
  }
});
