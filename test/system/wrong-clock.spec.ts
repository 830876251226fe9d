import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { connect, type NatsConnection } from '@nats-io/transport-node';
import { eventually, patienceMs } from '../fixtures/eventually.js';
import { RunningCluster } from '../fixtures/running-cluster.js';

// The wall clock of n1 is a year ahead from startup, so n1 initially leads every partition.
const YEAR_MS = 365 * 86_400_000;
const WRONG = `if (process.env.METAD_NODE === 'n1') {
  const { now } = Date;
  Date.now = () => now() + ${YEAR_MS};
}`;
const PARTITIONS = 4;

interface Reply {
  readonly error?: {
    readonly code: string;
    readonly retryable: boolean;
    readonly details: unknown;
  };
  readonly outcome?: string;
  readonly items?: readonly { readonly leader: string | null }[];
}

describe('a cluster in which the clock of one node is a year ahead', () => {
  let cluster: RunningCluster;
  let nats: NatsConnection;

  beforeAll(async () => {
    const shim = `--import=data:text/javascript,${encodeURIComponent(WRONG)}`;
    const environment = { NODE_OPTIONS: shim };
    cluster = await RunningCluster.start({ nodes: 3, partitions: PARTITIONS, environment });
    nats = await connect({ servers: cluster.nats });
  });

  afterAll(async () => {
    await nats?.close();
    await cluster?.stop();
  });

  /** Sends a request, and retries while the reply is a retryable error. */
  const request = (subject: string, body: unknown): Promise<Reply> =>
    eventually(`a last word on ${subject}`, async () => {
      const payload = typeof body === 'string' ? body : JSON.stringify(body);
      const reply = await nats.request(`metad.v1.${subject}`, payload, { timeout: patienceMs });
      const answer = reply.json<Reply>();
      return answer.error?.retryable === true ? null : answer;
    });

  const place = (tenantId: string, deadlineMs: number): Promise<Reply> =>
    request('cmd.prod.PlaceTenant', {
      commandId: crypto.randomUUID(),
      data: { tenantId, cell: 'eu' },
      deadline: new Date(Date.now() + deadlineMs).toISOString(),
    });

  it('reports the clock offset on that node, which gives up all leadership', async () => {
    await eventually('n1 leads nothing', async () => {
      const { items = [] } = await request('admin.n1.partition.describe', {});
      const leaders = items.map(({ leader }) => leader);
      return leaders.length > PARTITIONS && !leaders.includes('n1') && !leaders.includes(null)
        ? true
        : null;
    });
    const ready = await fetch(`${cluster.http[0]}/readyz?verbose`);
    expect([ready.status, await ready.text()]).toEqual([503, expect.stringMatching(/\[-\] clock/)]);
    const metrics = await (await fetch(`${cluster.http[0]}/metrics`)).text();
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
    const packet = `{"pattern":"metad.v1.cmd.prod.PlaceTenant","id":"7","data":${command}}`;
    const refused = await request('cmd.prod.PlaceTenant', packet);
    expect(JSON.stringify(refused)).toContain('expect.cell');
    expect(JSON.stringify(refused)).toContain('INVALID_ARGUMENT');
  });
});
