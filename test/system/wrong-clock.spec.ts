import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually } from '../fixtures/eventually.js';
import { TestCluster } from '../fixtures/cluster/test-cluster.js';

// The wall clock of n1 is a year ahead from startup, so n1 initially leads every partition.
const YEAR_MS = 365 * 86_400_000;
const WRONG = `if (process.env.METAD_NODE === 'n1') {
  const { now } = Date;
  Date.now = () => now() + ${YEAR_MS};
}`;
const PARTITIONS = 4;

describe('a cluster in which the clock of one node is a year ahead', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    const shim = `--import=data:text/javascript,${encodeURIComponent(WRONG)}`;
    const env = { NODE_OPTIONS: shim };
    cluster = await TestCluster.start({ nodes: 3, partitions: PARTITIONS, env });
  });

  afterAll(async () => {
    await cluster?.close();
  });

  const place = (tenantId: string, deadlineMs: number) =>
    cluster.request('cmd.prod.PlaceTenant', {
      commandId: crypto.randomUUID(),
      data: { tenantId, cell: 'eu' },
      deadline: new Date(Date.now() + deadlineMs).toISOString(),
    });

  it('reports the clock offset on that node, which gives up all leadership', async () => {
    await eventually('n1 leads nothing', async () => {
      const items = await cluster.partitions('n1');
      const leaders = items.map(({ leader }) => leader);
      return leaders.length > PARTITIONS && !leaders.includes('n1') && !leaders.includes(null)
        ? true
        : null;
    });
    const ready = await fetch(`${cluster.httpOf('n1')}/readyz?verbose`);
    expect([ready.status, await ready.text()]).toEqual([503, expect.stringMatching(/\[-\] clock/)]);
    const metrics = await (await fetch(`${cluster.httpOf('n1')}/metrics`)).text();
    expect(metrics).toMatch(/metad_clock_offset_seconds\{[^}]*\} 3153\d{4}/);
  });

  it('accepts normal deadlines in every partition, whichever node led it before', async () => {
    for (let nth = 0; nth < 4 * PARTITIONS; nth += 1) {
      expect(await place(`t${nth}`, 600_000)).toMatchObject({ outcome: 'applied' });
    }
  });

  it('rejects a number that replicas cannot store, even inside a ClientProxy packet', async () => {
    const command = `{"commandId":"${crypto.randomUUID()}",
      "data":{"tenantId":"t0","cell":"us"},"expect":{"cell":1e400}}`;
    const packet = `{"pattern":"${cluster.broker.prefix}.cmd.prod.PlaceTenant","id":"7","data":${command}}`;
    const refused = await cluster.request('cmd.prod.PlaceTenant', packet);
    expect(JSON.stringify(refused)).toContain('expect.cell');
    expect(JSON.stringify(refused)).toContain('INVALID_ARGUMENT');
  });
});
