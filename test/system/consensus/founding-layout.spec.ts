import { afterEach, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

let cluster: TestCluster;
afterEach(() => cluster.close());

it('founds no cluster until the initial members agree on the layout', async () => {
  cluster = await TestCluster.open({ nodes: 2 });
  const launch = (name: string, gathered: string) =>
    cluster.launch(name, { env: { METAD_GATHERED_NAMESPACES: gathered } });
  for (const node of [launch('n1', 'none'), launch('n2', '*')])
    await node.says(/no new cluster is founded: METAD_GATHERED_NAMESPACES is .* but /);

  await cluster.kill('n1');
  launch('n1', '*');
  await cluster.ready('n1', 'n2');
  expect((await cluster.admin('n1', 'cluster.map')).map.gathered).toEqual({ '*': true });
});
