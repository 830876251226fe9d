import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';

// The wall clock of n1 is a year ahead from startup, so n1 initially leads every partition.
const YEAR_MS = 365 * 86_400_000;
const WRONG = `if (process.env.METAD_NODE === 'n1') {
  const { now } = Date;
  Date.now = () => now() + ${YEAR_MS};
}`;
const HOUR_MS = 3_600_000;
const PARTITIONS = 4;

describe('a cluster in which the clock of one node is a year ahead', () => {
  let cluster: TestCluster;

  beforeAll(async () => {
    const shim = `--import=data:text/javascript,${encodeURIComponent(WRONG)}`;
    const env = { ...SPREAD, NODE_OPTIONS: shim };
    cluster = await TestCluster.start({ nodes: 3, partitions: PARTITIONS, env });
  });

  afterAll(async () => {
    await cluster?.close();
  });

  const send = (command: string, data: object, more: object = {}) =>
    cluster.request(`cmd.prod.${command}`, { commandId: crypto.randomUUID(), data, ...more });

  const place = (tenantId: string, deadlineMs: number) => {
    const deadline = new Date(Date.now() + deadlineMs).toISOString();
    return send('PlaceTenant', { tenantId, cell: 'eu' }, { deadline });
  };

  const transfer = (partition: number, to: string) =>
    cluster.requestOnce('admin.n2.partition.transfer', { partition, to });
  const transferAll = (to: string) =>
    Promise.all(Array.from({ length: PARTITIONS }, (_, at) => transfer(at + 1, to)));

  it('accepts deadlines and writes the right time, whichever node leads', async () => {
    await eventually('n1 knows the time of the others', async () => {
      return (await cluster.admin('n1', 'node.clock'))['agreed'];
    });
    await transferAll('n1');
    const reply = await place('acme', HOUR_MS);
    expect(reply).toMatchObject({ outcome: 'applied' });
    const { updatedAt } = reply['record'] as { updatedAt: string };
    expect(Math.abs(Date.parse(updatedAt) - Date.now())).toBeLessThan(HOUR_MS);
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

  it('stops giving that node the lead, and names the cause', async () => {
    const error = await eventually('a transfer to n1 is rejected', async () => {
      const { error: found } = await transfer(1, 'n1');
      return found?.message.includes('accepts no leadership') === true ? found : null;
    });
    expect(error.message).toContain('its clock is wrong');
  });

  it('ends a lease that nobody renews while the leadership keeps moving', async () => {
    const lock = { tenantId: 'acme', resourceId: 'lock' };
    await send('AssignResource', { ...lock, node: 'n1' });
    const claim = (owner: string) => send('ClaimOwnership', { ...lock, owner, ttlMs: 2_000 });
    expect(await claim('a')).toMatchObject({ outcome: 'applied' });
    let moves = 0;
    await eventually('another owner gets the lock', async () => {
      moves += 1;
      await transferAll(moves % 2 === 0 ? 'n2' : 'n3');
      return (await claim('b'))['outcome'] === 'applied';
    });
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
