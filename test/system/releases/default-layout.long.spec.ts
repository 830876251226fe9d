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
    for (const name of cluster.nodes) {
      await cluster.stop(name);
      await cluster.launch(name).ready();
      expect(await readGathered(name)).toBeUndefined();
    }
    expect(await cluster.client.find('GetTenant', { tenantId: 'acme' })).not.toBeNull();
    expect(cluster.logs()).not.toMatch(/METAD_GATHERED_NAMESPACES|no new cluster/);
  });

  // The member whose name sorts first decides whether a cluster is founded.
  it.each([
    ['n1', 'n2'],
    ['n2', 'n1'],
  ])('founds no cluster as %s with a current node', async (earlier, current) => {
    cluster = await TestCluster.open({ nodes: 2, env: DEFAULT_LAYOUT });
    const nodes = [cluster.launch(earlier, { program }), cluster.launch(current)];
    const obstacle = `no new cluster is founded: ${earlier} runs an earlier release than ${current}`;
    for (const node of nodes) await node.says(new RegExp(obstacle));

    await cluster.kill(earlier);
    cluster.launch(earlier);
    await cluster.ready('n1', 'n2');
    expect(await readGathered('n1')).toEqual({ '*': true });
  });
});
