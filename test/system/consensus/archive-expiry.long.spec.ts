import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

let cluster: TestCluster;

async function launch(): Promise<void> {
  const env = { METAD_PARTITIONS: '1', METAD_SNAPSHOT_ENTRIES: '100', METAD_ARCHIVE: '1s' };
  cluster.launch('n1', { env });
  await cluster.ready('n1');
}

async function metactl(line: string): Promise<string> {
  const { code, out, err } = await cluster.metactl(line.split(' '));
  expect(`exit ${code}: ${out}${err}`).toMatch(/^exit 0/);
  return out;
}

async function readHistory(): Promise<string> {
  await cluster.settled();
  const history = await metactl('history tenant t0 -n prod -o json');
  expect(history).toContain('TenantPlaced');
  return history;
}

/** Returns the rows of a reply without its position, which advances with every election. */
function itemsOf(json: string): unknown {
  const reply = JSON.parse(json) as { items?: unknown };
  return reply.items ?? reply;
}

beforeAll(async () => {
  cluster = await TestCluster.open({ database: true });
  await launch();
});
afterAll(() => cluster.close());

describe('a node whose archive has a retention period', () => {
  it('rebuilds its tables after archived entries have expired, and loses no SQL history', async () => {
    // The log is compacted only after a snapshot and only as far as the tables have read it, so the
    // test keeps writing until that has happened.
    let tenants = 0;
    await eventually('the first 20 entries have expired', async () => {
      const place = () =>
        cluster.client.command('PlaceTenant', { tenantId: `t${tenants++}`, cell: 'c' });
      await Promise.all(Array.from({ length: 25 }, place));
      const { items } = await cluster.admin('n1', 'partition.describe', { partition: 1 });
      const { entries } = await cluster.admin('n1', 'log.entries', { partition: 1, from: 20 });
      const isCompacted = (items as { firstIndex: number }[])[0]!.firstIndex > 20;
      return isCompacted && (entries as unknown[]).length === 0;
    });
    const history = await readHistory();

    await cluster.stop('n1');
    await launch();
    await readHistory();
    for (const name of ['tenant', 'history']) await metactl(`projection rebuild ${name}`);
    expect(itemsOf(await readHistory())).toEqual(itemsOf(history));
    for (const name of ['tenant', 'history']) await metactl(`projection verify ${name}`);
  });
});
