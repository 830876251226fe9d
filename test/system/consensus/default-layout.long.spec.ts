import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { DEFAULT_LAYOUT } from '../../fixtures/cluster/test-node.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { currentBuild } from '../../fixtures/releases.js';

const TENANTS = ['acme', 'bolt', 'core', 'dart'];

let cluster: TestCluster;
afterEach(() => cluster.close());

const gathering = (namespaces: string) => ({ env: { METAD_GATHERED_NAMESPACES: namespaces } });
const readGathered = async () => (await cluster.admin('_any', 'cluster.map')).map.gathered;

describe('a new cluster', () => {
  it('gathers every namespace, also if only some founders say so', async () => {
    cluster = await TestCluster.open({ nodes: 2, env: DEFAULT_LAYOUT });
    await Promise.all([cluster.launch('n1').ready(), cluster.launch('n2', gathering('*')).ready()]);
    expect(await readGathered()).toEqual({ '*': true });
  });

  it('is not founded until its founders agree on the layout', async () => {
    cluster = await TestCluster.open({ nodes: 2, env: DEFAULT_LAYOUT });
    const [n1, n2] = [cluster.launch('n1'), cluster.launch('n2', gathering('*,-events'))];
    await n1.says(/no new cluster is founded: .* is '\*' on n1 but '\*,-events' on n2/);
    await n2.says(/no new cluster is founded: .* is '\*,-events' on n2 but '\*' on n1/);

    await cluster.kill('n1');
    cluster.launch('n1', gathering('-events, *'));
    await cluster.ready('n1', 'n2');
    expect(await readGathered()).toEqual({ '*': true, events: false });
  });
});

describe('a spread cluster', () => {
  async function expectSpreadWithoutSetting(...names: string[]) {
    for (const name of names) cluster.launch(name, { env: DEFAULT_LAYOUT });
    await cluster.ready(...names);
    expect(await readGathered()).toBeUndefined();
    for (const tenantId of TENANTS)
      expect(await cluster.client.find('GetTenant', { tenantId })).toMatchObject({
        item: { id: tenantId },
      });
    expect(cluster.logs()).not.toMatch(/METAD_GATHERED_NAMESPACES|no new cluster/);
  }

  it('stays spread without the setting: after a restart, a restore and the join of an empty node', async () => {
    cluster = await TestCluster.start({ nodes: 2, ...gathering('none') });
    for (const tenantId of TENANTS)
      await cluster.client.command('PlaceTenant', { tenantId, cell: 'eu-1' });
    await cluster.stop('n1', 'n2');
    await expectSpreadWithoutSetting('n1', 'n2');

    const backup = join(cluster.folder, 'backup');
    expect(await cluster.metactl(['backup', 'create', backup])).toMatchObject({ code: 0 });
    await cluster.kill('n1', 'n2');
    for (const name of cluster.nodes) await rm(cluster.disk(name), { recursive: true });
    const flags = ['--node', 'n1', '--members', 'n1,n2', '--data-dir', cluster.disk('n1')];
    const restore = new ProcessUnderTest(currentBuild.node, ['restore', backup, ...flags], {});
    expect(await restore.exited()).toBe(0);
    await expectSpreadWithoutSetting('n1', 'n2');
  });
});
