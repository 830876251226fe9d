import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { NodeReport } from '@metad/contract/node-report';
import { setDiskDelay } from '../../cluster/plants/slow-disk-switch.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';

const PLANT = pathToFileURL(
  join(import.meta.dirname, '../../../dist/test/cluster/plants/slow-disk.js'),
);

describe('a cluster whose leader has a sick disk', () => {
  let cluster: TestCluster;
  let slow: string;
  let others: string[];

  beforeAll(async () => {
    cluster = await TestCluster.start({
      nodes: 3,
      env: { NODE_OPTIONS: `--import=${PLANT.href}` },
    });
    slow = await cluster.busiest();
    others = ['n1', 'n2', 'n3'].filter((name) => name !== slow);
  });

  afterAll(async () => {
    if (slow !== undefined) setDiskDelay(cluster.disk(slow), 0);
    await cluster?.close();
  });

  const place = (tenantId: string) =>
    cluster.request('cmd.prod.PlaceTenant', {
      commandId: crypto.randomUUID(),
      data: { tenantId, cell: 'eu' },
    });
  const get = (path: string) => fetch(`${cluster.httpOf(slow)}${path}`);

  it('moves the leaderships away, and names the node and the cause', async () => {
    setDiskDelay(cluster.disk(slow), 500);
    await place('acme');
    await eventually('the slow node leads nothing, and is ready', async () => {
      const { leaders, slowness } = (await cluster.admin<NodeReport>(slow, 'node.report')).facts;
      return leaders === 0 && slowness?.cause === 'disk' && (await get('/readyz')).ok;
    });
    expect(await (await get('/metrics')).text()).toMatch(
      /^metad_node_slow\{.*cause="disk".*\} 1$/m,
    );
    const { code, out } = await cluster.metactl(['check', 'health']);
    expect([code, out]).toEqual([
      0,
      expect.stringContaining(`${slow} is slow: a write to its disk`),
    ]);
  });

  it('serves without the node while its disk hangs', async () => {
    setDiskDelay(cluster.disk(slow), Infinity);
    await eventually('only the other nodes get shared requests', async () => {
      const asked = Array.from({ length: 40 }, () => cluster.admin('_any', 'node.describe'));
      return (await Promise.all(asked)).every(({ node }) => node !== slow);
    });
    expect(await place('globex')).toMatchObject({ outcome: 'applied' });
    await eventually('the node is not ready', async () =>
      (await (await get('/readyz?verbose')).text()).includes('[-] disk'),
    );
    expect((await get('/livez')).ok).toBe(true);
  });

  it('says which nodes do not answer when the two others are frozen', async () => {
    setDiskDelay(cluster.disk(slow), 0);
    for (const name of others) cluster.node(name).signal('SIGSTOP');
    try {
      const out = await eventually('the remaining node answers', async () => {
        const run = await cluster.metactl(['check', 'health', '--timeout', '2000']);
        return run.code === 7 && run.out;
      });
      expect(out).toContain('only 1 of 3 nodes answered, which is not a majority');
      for (const name of others) expect(out).toContain(`${name} is not reachable`);
    } finally {
      for (const name of others) cluster.node(name).signal('SIGCONT');
    }
  });
});
