import { afterEach, beforeAll, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { DEFAULT_LAYOUT } from '../../fixtures/cluster/test-node.js';
import { describeWith } from '../../fixtures/needs.js';
import {
  buildRelease,
  buildTimeoutMs,
  missingHistory,
  releaseNamed,
} from '../../fixtures/releases.js';

const { commit } = releaseNamed('0.10');

describeWith(missingHistory(commit), 'release 0.10, which spreads namespaces by default', () => {
  let program: string;
  let cluster: TestCluster;

  beforeAll(async () => void (program = (await buildRelease(commit)).node), buildTimeoutMs);
  afterEach(() => cluster.close());

  const readGathered = async (node: string) =>
    (await cluster.admin(node, 'cluster.map')).map.gathered;

  it('leaves a cluster that stays spread through an upgrade without the setting', async () => {
    cluster = await TestCluster.open({ nodes: 2, env: DEFAULT_LAYOUT });
    await Promise.all(cluster.nodes.map((name) => cluster.launch(name, { program }).ready()));
    await cluster.client.command('PlaceTenant', { tenantId: 'acme', cell: 'eu-1' });
    await cluster.stop(...cluster.nodes);
    await Promise.all(cluster.nodes.map((name) => cluster.launch(name).ready()));
    for (const name of cluster.nodes) expect(await readGathered(name)).toBeUndefined();
    expect(await cluster.client.find('GetTenant', { tenantId: 'acme' })).not.toBeNull();
    expect(cluster.logs()).not.toMatch(/METAD_GATHERED_NAMESPACES|no new cluster/);
  });
});
