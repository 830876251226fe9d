import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { GPU_POOL_TEST_KIND } from '../../../src/consensus/kinds/testing/applied.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { partitions, type Bench } from './checklist/bench.js';
import { commandsChapter } from './checklist/commands.js';
import { CONSISTENCIES } from './checklist/contract-names.js';
import { Ledger } from './checklist/ledger.js';
import { listsChapter } from './checklist/lists.js';
import { lookUpsChapter } from './checklist/look-ups.js';
import { openApiChapter } from './checklist/openapi.js';
import { writeSample } from './checklist/sample.js';
import { replyOf, routeOf, Wire, type Answer, type Fields } from './checklist/wire.js';

// Runs four nodes with replication factor 3. The first tests move all replicas off n4, and the
// conformance chapters then send their requests to that node.

const HOLDERS = ['n1', 'n2', 'n3'];
const PARTITIONS = Array.from({ length: partitions }, (_, at) => at + 1);
const TENANTS = Array.from({ length: 24 }, (_, at) => `placed-${at}`);
const ledger = new Ledger();

/** Sends the requests that any node may answer to one node, through its HTTP API. */
class NodeWire extends Wire {
  constructor(readonly address: string) {
    super(cluster.nats, cluster.broker.prefix, ledger);
  }

  override async askOnce(subject: string, body: Fields): Promise<Answer> {
    const route = routeOf(subject);
    if (route === null) return super.askOnce(subject, body);
    const response = await fetch(`${this.address}/api/v1/${route}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    const reply = (await response.json()) as Fields;
    ledger.exchanges.push({ route, request: body, reply });
    return this.read(reply);
  }
}

let cluster: TestCluster;
let wires: NodeWire[];
/** Sends requests to n4. */
let wire: NodeWire;
let written: string;

beforeAll(async () => {
  const env = { ...SPREAD, METAD_REPLICAS: '3' };
  cluster = await TestCluster.start({ nodes: 4, partitions, database: true, env });
  wires = cluster.nodes.map((node) => new NodeWire(cluster.httpOf(node)));
  wire = wires[3] as NodeWire;
  written = await writeSample(wire);
  await placeTenants();
});

afterAll(() => cluster.close());

const itemsOf = (reply: Fields): Fields[] => reply['items'] as Fields[];

async function placeTenants(): Promise<void> {
  for (const tenantId of TENANTS)
    await wire.done('PlaceTenant', { tenantId, cell: 'a' }, {}, 'placed');
  // The tests expect all tenants in lists of weaker consistency too, so wait until every row exists.
  const listed = await wire.list('ListTenants', {}, 'placed', { consistency: 'linearizable' });
  expect(listed).toHaveLength(TENANTS.length);
}

async function untilCarriedOut(targets: unknown): Promise<void> {
  await eventually('all nodes have removed the history', async () => {
    const check = await wire.admin('_any', 'retention.check', { targets });
    if (check['done'] !== true) throw new Error(JSON.stringify(check));
    return true;
  });
}

async function heldBy(node: string): Promise<unknown[]> {
  const described = await wire.admin(node, 'partition.describe');
  return itemsOf(described).flatMap(({ partition }) => (partition === 0 ? [] : [partition]));
}

/** Changes a tenant, and checks that every given node then shows the change at every level. */
async function expectChangeVisible(tenantId: string, through: readonly NodeWire[]): Promise<void> {
  const [commandId, cell] = [randomUUID(), randomUUID()];
  const { position } = await wire.done('PlaceTenant', { tenantId, cell }, { commandId }, 'placed');
  const checks = through.flatMap((node) =>
    CONSISTENCIES.map(async (consistency) => {
      const options = {
        consistency,
        maxLagMs: 60_000,
        ...(consistency !== 'linearizable' && { position }),
      };
      const found = await node.query('GetTenant', { params: { tenantId }, ...options }, 'placed');
      expect(replyOf(found)['item']).toMatchObject({ data: { cell } });
      const listed = await node.list('ListTenants', {}, 'placed', options);
      expect(listed).toHaveLength(TENANTS.length);
      expect(listed.find(({ id }) => id === tenantId)).toMatchObject({ data: { cell } });
    }),
  );
  await Promise.all(checks);
}

async function expectCompleteAdministration(node: NodeWire): Promise<void> {
  await eventually('the usage counts the records of all partitions', async () => {
    const usage = itemsOf(await node.admin('_any', 'quota.list'));
    return usage.find(({ namespace }) => namespace === 'placed')?.['records'] === TENANTS.length;
  });
  const horizons = itemsOf(await node.admin('_any', 'retention.show'));
  expect(horizons.map(({ partition }) => partition)).toEqual(PARTITIONS);
  const trim = await node.admin('_any', 'retention.trim', { before: 'now', dryRun: true });
  expect(itemsOf(trim).filter(({ entries }) => Number(entries) > 0)).toHaveLength(partitions);
  const erasure = await node.ask('admin._any.record.erase', { namespace: 'placed' });
  expect(erasure.error?.details).toEqual({ rule: 'erased-is-deleted', count: TENANTS.length });
  await eventually('the map names every leader', async () => {
    const { leaders } = await node.admin('_any', 'cluster.map');
    return !(leaders as unknown[]).includes(null);
  });
}

describe('nodes that each lack a partition', () => {
  it('answer look-ups and lists at every consistency level', async () => {
    for (const node of [...HOLDERS, 'n4']) expect(await heldBy(node)).toHaveLength(partitions - 1);
    for (const tenantId of TENANTS.slice(0, 8)) await expectChangeVisible(tenantId, wires);
  });

  it('cover all partitions in administrative operations', async () => {
    for (const node of wires) await expectCompleteAdministration(node);
  });

  it('keep the operations between nodes out of the public API', async () => {
    const { error } = await wire.ask('admin.n1.replica.status', { partitions: [1] });
    expect(error?.code).toBe('UNKNOWN_COMMAND');
  });

  it('overwrite a record through the leader of its partition', async () => {
    for (const [at, node] of wires.entries()) {
      for (const tenantId of TENANTS.slice(0, 8)) {
        const data = { tenantId, cell: `set-${at}` };
        const record = { kind: 'tenant', id: tenantId, data };
        const setting = { namespace: 'placed', commandId: randomUUID(), data: record };
        expect(await node.admin('_any', 'record.set', setting)).toMatchObject({ record: { data } });
      }
    }
  });

  it('keep answering while replicas move', async () => {
    for (const partition of PARTITIONS) {
      await wire.admin('_any', 'partition.pin', { partition, voters: HOLDERS });
    }
    let round = 0;
    do {
      await expectChangeVisible(TENANTS[round++ % TENANTS.length] ?? '', wires);
    } while ((await heldBy('n4')).length > 0);
    await expectCompleteAdministration(wire);
  });
});

describe('a node that holds nothing', () => {
  it('erases a namespace, and confirms the erasure on all nodes', async () => {
    for (const tenantId of TENANTS) await wire.done('EvictTenant', { tenantId }, {}, 'placed');
    const request = { namespace: 'placed' };
    const { targets } = await wire.admin('_any', 'record.erase', request);
    expect(targets).toHaveLength(partitions);
    await untilCarriedOut(targets);
  });

  const bench = () => ({ wire, written }) as unknown as Bench;
  listsChapter(bench);
  lookUpsChapter(bench);
  commandsChapter(bench);

  it('names the records that prevent a change of a kind', async () => {
    await wire.admin('_any', 'kind.apply', { written: GPU_POOL_TEST_KIND });
    await wire.done('PutGpuPool', { region: 'eu', pool: 'a', size: 8, state: 'ready' });
    const fields = { ...GPU_POOL_TEST_KIND.fields, size: { type: 'integer', min: 0, max: 4 } };
    const change = { written: { ...GPU_POOL_TEST_KIND, fields } };
    const { error } = await wire.ask('admin._any.kind.apply', change);
    expect(error?.details).toMatchObject({ rule: 'records-fit', count: 1 });
    const shown = await wire.admin('_any', 'kind.show', { kind: 'gpu-pool' });
    expect(shown['refused']).toMatchObject({ records: [{ namespace: 'prod', id: 'eu/a' }] });
  });

  it('trims the history of all partitions', async () => {
    const { targets } = await wire.admin('_any', 'retention.trim', { before: 'now' });
    await untilCarriedOut(targets);
    for (const { horizon, nodes } of itemsOf(await wire.admin('_any', 'retention.show'))) {
      expect(horizon).toBeGreaterThan(0);
      expect((nodes as Fields[]).map(({ node }) => node)).toEqual(HOLDERS);
    }
  });
});

describe('transactions over several partitions', () => {
  const namespace = 'atomic';
  const tenants = TENANTS.slice(0, 8);
  let round = 0;
  /** Moves all tenants to the cell with the next number. */
  function advance(commandId = randomUUID()): Promise<Fields> {
    const cell = String((round += 1));
    const commands = tenants.map((tenantId) => ({
      command: 'PlaceTenant',
      data: { tenantId, cell },
    }));
    return wire.done('Transaction', { commands }, { commandId }, namespace);
  }
  const roundOf = (record: unknown) => Number((record as { data: Fields }).data['cell']);
  const find = async (node: NodeWire, query: string, params: Fields) =>
    replyOf(await node.query(query, { params }, namespace))['item'];

  it('are whole at the position of their reply, and have an outcome', async () => {
    const commandId = randomUUID();
    const position = String((await advance(commandId))['position']);
    expect(position).toContain(',');
    const listed = await wire.list('ListTenants', {}, namespace, {
      consistency: 'session',
      position,
    });
    expect(listed.map(roundOf)).toEqual(tenants.map(() => 1));
    const sql = `SELECT wait_for('${position}', ${patienceMs});
      SELECT record_id FROM change WHERE command_id = '${commandId}'`;
    expect(await cluster.rows('n4', sql)).toHaveLength(tenants.length);
    await advance();
    for (const id of tenants) {
      expect(roundOf(await find(wire, 'GetAsOf', { kind: 'tenant', id, at: position }))).toBe(1);
    }
    expect(await find(wire, 'GetCommandOutcome', { commandId })).toMatchObject({
      outcome: 'applied',
    });
  });

  it('are whole in every linearizable read once any read has shown them, also during a trim', async () => {
    let seen = 0;
    let isOver = false;
    async function read(node: NodeWire): Promise<void> {
      for (let at = 0; !isOver; at += 1) {
        const [tenantId, before] = [tenants[at % (tenants.length + 1)], seen];
        const records =
          tenantId === undefined
            ? await node.list('ListTenants', {}, namespace, {})
            : [await find(node, 'GetTenant', { tenantId })];
        expect(Math.min(...records.map(roundOf))).toBeGreaterThanOrEqual(before);
        seen = Math.max(seen, ...records.map(roundOf));
      }
    }
    async function write(): Promise<void> {
      const trim = wire.admin('_any', 'retention.trim', { before: 'now' });
      while (round < 20) await advance();
      isOver = true;
      await untilCarriedOut((await trim)['targets']);
    }
    await Promise.all([write().finally(() => (isOver = true)), ...wires.map(read)]);
  });

  it.each(['tenant', 'history'])('leave a log that rebuilds the table %s', async (name) => {
    await cluster.settled();
    const { jobId } = await wire.admin('n4', 'projection.rebuild', { name, source: 'log' });
    const job = await eventually('the rebuild has ended', async () => {
      const shown = await wire.admin('n4', 'job.show', { jobId });
      return shown['state'] !== 'running' && shown;
    });
    expect(job).toMatchObject({
      state: 'done',
      report: { verification: { equal: true }, equalsLive: true },
    });
  });
});

describe('a node that holds nothing, while other nodes are unresponsive', () => {
  beforeAll(placeTenants);

  it('answers while the node of a replica is unresponsive', async () => {
    cluster.node('n1').signal('SIGSTOP');
    try {
      for (const tenantId of TENANTS.slice(0, 4)) await expectChangeVisible(tenantId, [wire]);
    } finally {
      cluster.node('n1').signal('SIGCONT');
    }
  });

  it('answers weak queries, and rejects linearizable ones, without a quorum', async () => {
    await expectChangeVisible(TENANTS[0] ?? '', wires);
    const request = (consistency: string) => ({ params: { tenantId: TENANTS[1] }, consistency });
    for (const node of ['n1', 'n2']) cluster.node(node).signal('SIGSTOP');
    try {
      const found = await wire.query('GetTenant', request('any'), 'placed');
      expect(replyOf(found)['item']).toMatchObject({ id: TENANTS[1] });
      const listed = await wire.list('ListTenants', {}, 'placed', { consistency: 'any' });
      expect(listed).toHaveLength(TENANTS.length);
      const { error } = await wire.askOnce('query.placed.ListTenants', { params: {} });
      expect(error).toMatchObject({
        code: 'NO_LEADER',
        details: { partition: expect.any(Number) },
      });
    } finally {
      for (const node of ['n1', 'n2']) cluster.node(node).signal('SIGCONT');
    }
  });
});

openApiChapter(() => ({ ledger, http: wires.map(({ address }) => address) }));
