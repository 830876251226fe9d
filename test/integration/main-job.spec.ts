import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { seededRandom } from '@metad/foundation';
import { SPREAD } from '../cluster/process/metad-node.js';
import { eventually } from '../fixtures/eventually.js';
import { TestCluster } from '../fixtures/cluster/test-cluster.js';

// End-to-end tests on three node processes, a broker and a database (see `openTestDatabase`). The
// tests run in order, and each uses the rows that the previous ones wrote.

interface Step {
  readonly command: 'AssignResource' | 'ReleaseResource';
  readonly tenantId: string;
  readonly resourceId: string;
  readonly node: string;
}

/** Generates a sequence of assignments and releases. Only assigned resources are released. */
function workload(count: number): Step[] {
  const random = seededRandom(42);
  const assigned: Step[] = [];
  return Array.from({ length: count }, (_, at): Step => {
    if (assigned.length > 20 && random.below(4) === 0) {
      const [taken] = assigned.splice(random.below(assigned.length), 1);
      return { ...(taken as Step), command: 'ReleaseResource' };
    }
    const step: Step = {
      command: 'AssignResource',
      tenantId: `tenant-${random.below(9)}`,
      resourceId: `r-${at}`,
      node: `node-${random.below(50)}`,
    };
    assigned.push(step);
    return step;
  });
}

/** Computes the rows expected after the steps, without using any product code. */
function foldOf(steps: readonly Step[]): string[] {
  const rows = new Map<string, string>();
  for (const { command, tenantId, resourceId, node } of steps) {
    if (command === 'AssignResource') rows.set(`${tenantId}/${resourceId}`, node);
    else rows.delete(`${tenantId}/${resourceId}`);
  }
  return [...rows].map(([key, node]) => `${key} ${node}`).sort();
}

let cluster: TestCluster;
const steps = workload(400);
const KEYS = 'SELECT tenant_id, resource_id, node FROM resource ORDER BY 1, 2';
const asLine = (row: Record<string, unknown>): string =>
  `${String(row['tenant_id'])}/${String(row['resource_id'])} ${String(row['node'])}`;

async function send({ command, tenantId, resourceId, node }: Step): Promise<void> {
  if (command === 'ReleaseResource') {
    await cluster.client.command(command, { tenantId, resourceId });
  } else {
    const labels = { zone: `z${resourceId.length}` };
    await cluster.client.command(command, { tenantId, resourceId, node, type: 'db', labels });
  }
}

/** Keeps `width` commands in flight. A release waits for the assignment of its resource. */
async function sendAll(all: readonly Step[], width: number): Promise<void> {
  const assigned = new Map<string, Promise<void>>();
  const steps = all.values();
  const sendInTurn = async (): Promise<void> => {
    for (const step of steps) {
      const sending = (assigned.get(step.resourceId) ?? Promise.resolve()).then(() => send(step));
      assigned.set(step.resourceId, sending);
      await sending;
    }
  };
  await Promise.all(Array.from({ length: width }, sendInTurn));
}

describe('three nodes, a broker and a database', () => {
  beforeAll(async () => {
    // The snapshot interval is small so that every partition compacts its log within a few hundred
    // commands.
    cluster = await TestCluster.start({
      nodes: 3,
      partitions: 4,
      database: true,
      env: { ...SPREAD, METAD_SNAPSHOT_ENTRIES: '30' },
    });
  });
  afterAll(() => cluster.close());

  it('lose no acknowledged command when the busiest leader is killed half-way', async () => {
    const half = steps.length / 2;
    await sendAll(steps.slice(0, half), 32);
    const killed = await cluster.busiest();
    await Promise.all([cluster.kill(killed), sendAll(steps.slice(half), 32)]);
    await cluster.start(killed);
    await cluster.settled();
    for (const node of cluster.nodes) {
      expect((await cluster.rows(node, KEYS)).map(asLine).sort()).toEqual(foldOf(steps));
    }
    const whole = 'SELECT * FROM resource ORDER BY namespace, tenant_id, resource_id';
    const [first, ...others] = await Promise.all(cluster.nodes.map((n) => cluster.rows(n, whole)));
    for (const other of others) expect(other).toEqual(first);
  });

  it('answer a repeated command with its first outcome', async () => {
    const commandId = randomUUID();
    const data = { tenantId: 'acme', resourceId: 'once', node: 'node-a' };
    const first = await cluster.request('cmd.prod.AssignResource', { commandId, data });
    const second = await cluster.request('cmd.prod.AssignResource', { commandId, data });
    expect(first).toMatchObject({ outcome: 'applied', record: { id: 'acme/once' } });
    expect(second).toEqual({ ...first, outcome: 'duplicate' });
    const other = { commandId, data: { ...data, node: 'node-b' } };
    expect(await cluster.request('cmd.prod.AssignResource', other)).toMatchObject({
      error: { code: 'COMMAND_ID_REUSED', definite: true },
    });
  });

  it('check a precondition at apply time and return the conflicting record', async () => {
    const data = { tenantId: 'acme', resourceId: 'once', node: 'node-c' };
    const request = { commandId: randomUUID(), data, expect: { version: 7 } };
    expect(await cluster.request('cmd.prod.AssignResource', request)).toMatchObject({
      error: {
        code: 'VERSION_CONFLICT',
        definite: true,
        details: { version: expect.any(Number), record: { data: { node: 'node-a' } } },
      },
    });
  });

  it('report the effect of a dry run without applying it', async () => {
    const data = { tenantId: 'acme', resourceId: 'once', node: 'node-dry' };
    const ask = (fields: object) =>
      cluster.request('cmd.prod.AssignResource', { commandId: randomUUID(), data, ...fields });
    expect(await ask({ dryRun: true })).toMatchObject({
      outcome: 'applied',
      dryRun: true,
      changes: [{ before: { data: { node: 'node-a' } }, after: { data: { node: 'node-dry' } } }],
    });
    const refused = await ask({ dryRun: true, expect: { node: 'elsewhere' } });
    expect(refused).toMatchObject({ error: { code: 'PRECONDITION_FAILED' } });
    const key = { params: { tenantId: 'acme', resourceId: 'once' }, consistency: 'linearizable' };
    expect(await cluster.request('query.prod.GetResource', key)).toMatchObject({
      item: { data: { node: 'node-a' } },
    });
  });

  it('expire a record when its time to live ends', async () => {
    const instance = { service: 'api', instanceId: 'i-1', address: '10.0.0.1', port: 80 };
    await cluster.client.command('RegisterInstance', { ...instance, ttlMs: 100 });
    const types = await eventually('it has expired', async () => {
      const sql = `SELECT type FROM history WHERE kind = 'instance'`;
      const told = (await cluster.rows('n1', sql)).map(({ type }) => type);
      return told.length === 2 && told;
    });
    expect(types).toEqual(['InstanceRegistered', 'InstanceExpired']);
    const asked = { params: { service: 'api' }, consistency: 'linearizable' };
    expect(await cluster.request('query.prod.ListInstances', asked)).toMatchObject({ items: [] });
  });

  it('reject malformed commands, name the invalid field, and keep serving', async () => {
    const valid = { tenantId: 'acme', resourceId: 'x', node: 'node-a' };
    const ask = (body: unknown, command = 'AssignResource') =>
      cluster.request(`cmd.prod.${command}`, body);
    const faulty = (data: unknown) => ({ commandId: randomUUID(), data });
    const cases: [unknown, string][] = [
      ['{"commandId":', 'JSON'],
      [{ data: valid }, 'commandId'],
      [faulty({ ...valid, node: undefined }), 'data.node'],
      [faulty({ ...valid, node: 7 }), 'data.node'],
      [faulty({ ...valid, resourceId: 'a\u0000b' }), 'data.resourceId'],
      [faulty({ ...valid, resourceId: 'x'.repeat(600) }), 'data.resourceId'],
      [faulty({ ...valid, surprise: 1 }), 'data.surprise'],
      ['{"commandId":"x","data":{"__proto__":{"admin":true}}}', 'data.__proto__'],
    ];
    for (const [body, named] of cases) {
      const { error } = (await ask(body)) as { error: { code: string; message: string } };
      expect([named, error.code]).toEqual([named, 'INVALID_ARGUMENT']);
      expect(error.message).toContain(named);
    }
    expect(await ask(faulty(valid), 'Explode')).toMatchObject({
      error: { code: 'UNKNOWN_COMMAND', status: 404 },
    });
    expect(await ask(faulty({ ...valid, labels: { big: 'x'.repeat(300_000) } }))).toMatchObject({
      error: { code: 'TOO_LARGE', status: 413 },
    });
    expect(await ask(faulty(valid))).toMatchObject({ outcome: 'applied' });
  });

  it('reject invalid administrative requests with the same error codes as commands', async () => {
    const refused = async (act: string, body: object) => {
      const { error } = await cluster.admin<{ error?: { code: string } }>('n1', act, body);
      return error?.code;
    };
    expect(await refused('log.read', { partition: 1, from: 0 })).toBe('INVALID_ARGUMENT');
    const { partition } = await eventually('a log begins anew', async () =>
      (await cluster.partitions('n1')).find(({ firstIndex }) => firstIndex > 1),
    );
    expect(await refused('log.read', { partition, from: 1 })).toBe('POSITION_COMPACTED');
    expect(await refused('partition.describe', { partition: 99 })).toBe('NOT_FOUND');
    expect(await refused('projection.rebuild', { name: 'nothing' })).toBe('NOT_FOUND');
    expect(await refused('moon.land', {})).toBe('UNKNOWN_COMMAND');
  });

  it('return a completed write in session reads and linearizable reads', async () => {
    const written = await cluster.client.command('AssignResource', {
      tenantId: 'acme',
      resourceId: 'fresh',
      node: 'node-fresh',
    });
    const session = { params: { node: 'node-fresh' }, position: written.position };
    const linearizable = { params: { node: 'node-fresh' }, consistency: 'linearizable' };
    for (const request of [session, linearizable]) {
      const { items } = await cluster.request('query.prod.ListResources', request);
      expect(items).toMatchObject([{ id: 'acme/fresh', version: written.version }]);
    }
    const key = { params: { tenantId: 'acme', resourceId: 'fresh' }, consistency: 'linearizable' };
    expect(await cluster.request('query.prod.GetResource', key)).toMatchObject({
      item: { data: { node: 'node-fresh' } },
    });
  });

  it('list the expiry time of a record, and a later time after a renewal', async () => {
    const beat = { service: 'beat', instanceId: 'i-1', address: 'a', port: 1, ttlMs: 2_000 };
    const listed = async () => {
      await cluster.request('cmd.prod.RegisterInstance', { commandId: randomUUID(), data: beat });
      const asked = { params: { service: 'beat' }, consistency: 'linearizable' };
      const { items } = await cluster.request('query.prod.ListInstances', asked);
      return items[0];
    };
    let first;
    await eventually('a later end of the same registration', async () => {
      const item = await listed();
      // On a busy machine, the record can expire between two requests.
      if (item?.version !== first?.version) first = item;
      return item !== undefined && Date.parse(item.expiresAt) > Date.parse(first.expiresAt);
    });
  });

  it('page through a list without missing or repeating a row', async () => {
    const seen: string[] = [];
    let cursor: string | undefined;
    do {
      const request = { params: { type: 'db' }, limit: 100, ...(cursor && { cursor }) };
      const page = await cluster.request('query.prod.ListResources', request);
      seen.push(...(page['items'] as { id: string }[]).map(({ id }) => id));
      cursor = page['cursor'] as string | undefined;
    } while (cursor !== undefined);
    const expected = foldOf(steps).map((line) => line.split(' ')[0] ?? '');
    expect(seen).toEqual(expected.sort());
  });

  it('refuse to evict a tenant that has resources, and evict one that has none', async () => {
    await cluster.client.command('PlaceTenant', { tenantId: 'tenant-1', cell: 'eu-1' });
    const evict = { commandId: randomUUID(), data: { tenantId: 'tenant-1' } };
    expect(await cluster.request('cmd.prod.EvictTenant', evict)).toMatchObject({
      error: { code: 'RULE_VIOLATED', definite: true, details: { rule: expect.any(String) } },
    });
    await cluster.client.command('PlaceTenant', { tenantId: 'empty', cell: 'eu-2' });
    await cluster.client.command('EvictTenant', { tenantId: 'empty' });
    const { items } = await cluster.client.query('ListTenants', { cell: 'eu-2' });
    expect(items).toEqual([]);
  });

  it('use an index for the node, tenant, type and label filters', async () => {
    const filters: Record<string, string> = {
      node: `SELECT * FROM resource WHERE namespace = 'prod' AND node = 'node-1'`,
      tenant: `SELECT * FROM resource WHERE namespace = 'prod' AND tenant_id = 'tenant-1'`,
      type: `SELECT * FROM resource WHERE namespace = 'prod' AND type = 'db'`,
      label: `SELECT * FROM resource WHERE labels @> '{"zone":"z4"}'`,
    };
    for (const [filter, sql] of Object.entries(filters)) {
      const text = JSON.stringify(await cluster.plan('n1', sql));
      expect([filter, /Index (Only )?Scan|Bitmap Index Scan/.test(text)]).toEqual([filter, true]);
    }
  });

  it('rebuild a projection while it is being queried, and verify the result', async () => {
    const expected = (await cluster.rows('n2', KEYS)).length;
    let over = false;
    const counts: number[] = [];
    const asking = (async () => {
      while (!over) {
        const reply = await cluster.admin<{ error?: unknown }>('n2', 'projection.list');
        expect(reply.error).toBeUndefined();
        counts.push((await cluster.rows('n2', KEYS)).length);
      }
    })();
    const { jobId } = await cluster.admin<{ jobId: string }>('n2', 'projection.rebuild', {
      name: 'resource',
    });
    const job = await eventually('the rebuild has ended', async () => {
      const shown = await cluster.admin<{ state: string }>('n2', 'job.show', { jobId });
      return shown.state !== 'running' && shown;
    });
    over = true;
    await asking;
    expect(job).toMatchObject({
      state: 'done',
      report: { equalsLive: true, activated: true, verification: { equal: true } },
    });
    expect(new Set(counts)).toEqual(new Set([expected]));
  });

  it('drain on SIGTERM', async () => {
    const codes = await Promise.all(cluster.nodes.map((name) => cluster.node(name).stop()));
    expect(codes).toEqual([0, 0, 0]);
  });
});
