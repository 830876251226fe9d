// Compares the two paths of a list. A node answers `{ cell: 'a' }` from its memory, and the equal
// filter `{ cell: { in: ['a'] } }` from the tables.
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { hashQueryForPageCursor } from '@metad/kinds/queries';
import fc from 'fast-check';
import { LinkProxy } from '../../cluster/topology/link-proxy.js';
import { expectMetactl, restoreOnlyNode } from '../../fixtures/cluster/layout-change.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { testSeed } from '../../fixtures/share.js';
import { openTestDatabase } from '../../fixtures/test-database.js';

const NAMESPACES = ['gathered', 'spread'];
const optional = true;
const SEAT = {
  kind: 'seat',
  about: 'A record with every type that can be listed from memory',
  key: ['group', 'name'],
  owner: true,
  ttl: 'optional',
  fields: {
    cell: { type: 'id', optional },
    size: { type: 'integer', optional },
    load: { type: 'number', optional },
    isOpen: { type: 'boolean', optional },
    since: { type: 'time', optional },
    issuer: { type: 'object', optional, fields: { name: { type: 'text' } } },
    note: { type: 'text', optional },
    extra: { type: 'json', optional },
  },
  indexes: ['cell', 'size', 'load', 'isOpen', 'since', 'issuer.name'],
};
const GROUPS = ['g', 'g-1', 'g0', 'é', '\uFFFD', '😀'];
const VALUES = {
  cell: ['a', 'b'],
  size: [0, Number.MAX_SAFE_INTEGER],
  load: [0.1 + 0.2, 1e21],
  isOpen: [true, false],
  since: ['2027-01-01T01:00:00+01:00', '2027-01-01T00:00:00.120Z'],
};
const FILTERS = [
  ...Object.entries(VALUES).flatMap(([name, values]) => values.map((value) => [name, value])),
  ['issuer.name', 'x'],
  ['group', 'g'],
  ['owner', 'w1'],
];

const key = fc.record({ group: fc.constantFrom(...GROUPS), name: fc.constantFrom('1', '10', '9') });
const fields = fc.record(
  {
    ...Object.fromEntries(
      Object.entries(VALUES).map(([name, values]) => [name, fc.constantFrom(...values)]),
    ),
    issuer: fc.constantFrom({ name: 'x' }, { name: 'y' }),
    note: fc.constantFrom('a "quoted" text'),
    extra: fc.constantFrom({ b: null, a: [1] }, 'text'),
  },
  { requiredKeys: [] },
);
const step = (command: string, ...parts) =>
  fc.tuple(key, ...parts).map((data) => ({ command, data: Object.assign({}, ...data) }));
const steps = fc.oneof(
  { weight: 5, arbitrary: step('PutSeat', fields) },
  step('PutSeat', fields, fc.constant({ ttlMs: 3_600_000 })),
  step('PatchSeat', fields),
  step('DeleteSeat'),
  step('ClaimSeat', fc.record({ owner: fc.constantFrom('w1', 'w2') })),
);
const commands = fc.oneof(
  steps,
  fc
    .array(step('PutSeat', fields), { minLength: 2, maxLength: 4 })
    .map((all) => ({ command: 'Transaction', data: { commands: all } })),
);

let cluster: TestCluster;
let rounds = 0;
let isNoteDropped = false;

const send = (namespace: string, { command, data }) =>
  cluster.request(`cmd.${namespace}.${command}`, { commandId: randomUUID(), data });

async function list(namespace: string, request: object, query = 'ListSeats') {
  const reply = await cluster.request(`query.${namespace}.${query}`, request);
  expect(reply.error).toBeUndefined();
  return reply as any;
}

async function countPagesFromMemory(nodes = cluster.nodes): Promise<number> {
  let count = 0;
  for (const node of nodes) {
    const metrics = await (await fetch(`${cluster.httpOf(node)}/metrics`)).text();
    count += Number(/^metad_list_index_pages_total\S* (\d+)/m.exec(metrics)[1]);
  }
  return count;
}

async function writeRandomly(): Promise<void> {
  const drawn = fc.sample(commands, { numRuns: 40, seed: testSeed + (rounds += 1) });
  const sample = JSON.parse(JSON.stringify(drawn), (name, value) =>
    name === 'note' && isNoteDropped ? undefined : value,
  );
  await Promise.all(
    NAMESPACES.map(async (namespace) => {
      for (const command of sample) {
        const { error } = await send(namespace, command);
        if (!['NOT_FOUND', 'ALREADY_OWNED'].includes(error?.code)) expect(error).toBeUndefined();
      }
    }),
  );
}

const parseCursor = (cursor: string) => JSON.parse(Buffer.from(cursor, 'base64url').toString());

/** Reads a page, with a cursor that may come from the other form of the filter. */
async function readPage(namespace: string, query: string, params: object, position?: object) {
  const q = hashQueryForPageCursor(query, namespace, params);
  const cursor = position && Buffer.from(JSON.stringify({ ...position, q })).toString('base64url');
  const reply = await list(namespace, { params, limit: 3, cursor }, query);
  // The tables have a lower bound of a lease's end.
  const items = reply.items.map(({ expiresAt, ...item }) => ({ ...item, expires: !!expiresAt }));
  return { items, next: reply.cursor && { ...parseCursor(reply.cursor), q: null } };
}

/** Returns the number of items. */
async function comparePages(namespace: string, [name, value], query = 'ListSeats') {
  for (let count = 0, position = undefined; ;) {
    const [fromMemory, fromTables] = await Promise.all([
      readPage(namespace, query, { [name]: value }, position),
      readPage(namespace, query, { [name]: { in: [value] } }, position),
    ]);
    expect({ namespace, name, value, ...fromMemory }).toEqual({
      namespace,
      name,
      value,
      ...fromTables,
    });
    count += fromMemory.items.length;
    position = fromMemory.next;
    if (position === undefined) return count;
  }
}

/** Each node builds an index at its first list, so the comparison is repeated until many pages came from memory. */
async function compareAll(filters = FILTERS, nodes = cluster.nodes): Promise<void> {
  const before = await countPagesFromMemory(nodes);
  for (let round = 1; (await countPagesFromMemory(nodes)) < before + 4 * filters.length; round++) {
    expect(round).toBeLessThan(40);
    const counts = await Promise.all(
      NAMESPACES.flatMap((namespace) => filters.map((one) => comparePages(namespace, one))),
    );
    expect(Math.max(...counts)).toBeGreaterThan(3);
  }
}

async function applyKind(written: object): Promise<void> {
  expect((await cluster.admin('_any', 'kind.apply', { written })).error).toBeUndefined();
  await eventually('the change is in effect', async () => {
    const reply = await cluster.admin('_any', 'kind.apply', { written, dryRun: true });
    return reply.outcome === 'unchanged';
  });
  await cluster.jobsEnded();
}

describe('four nodes with three replicas', () => {
  beforeAll(async () => {
    const env = {
      ...FREQUENT_SNAPSHOTS,
      METAD_REPLICAS: '3',
      METAD_GATHERED_NAMESPACES: 'gathered',
    };
    cluster = await TestCluster.start({ nodes: 4, partitions: 2, database: true, env });
    await applyKind(SEAT);
  });
  afterAll(() => cluster.close());

  it('give the same pages and cursors from memory and from the tables', async () => {
    for (let round = 0; round < 2; round += 1) {
      await writeRandomly();
      await compareAll();
    }
  });

  it('do so for a built-in kind', async () => {
    for (let at = 0; at < 8; at += 1) {
      const data = { tenantId: `t${at % 3}`, resourceId: `r${at}`, node: 'n' };
      const labelled = { ...data, ...(at % 2 === 0 && { labels: { tier: 'web' } }) };
      const reply = await send('spread', { command: 'AssignResource', data: labelled });
      expect(reply.error).toBeUndefined();
    }
    const before = await countPagesFromMemory();
    for (let round = 1; (await countPagesFromMemory()) < before + 9; round += 1) {
      expect(round).toBeLessThan(40);
      expect(await comparePages('spread', ['node', 'n'], 'ListResources')).toBe(8);
    }
  });

  it('do so after records have expired', async () => {
    for (const namespace of NAMESPACES) {
      const data = { group: 'g', name: 'brief', cell: 'a', ttlMs: 1_000 };
      expect((await send(namespace, { command: 'PutSeat', data })).error).toBeUndefined();
    }
    await eventually('the records have expired', async () => {
      const all = await list('_all', { params: { cell: 'a' } });
      return all.items.every(({ id }) => id !== 'g/brief');
    });
    await compareAll();
  });

  it('show no half of a transaction', async () => {
    const pair = GROUPS.map((group) => ({ group, name: 'pair' }));
    let isMoving = true;
    const move = async () => {
      for (let at = 0; at < 20; at += 1) {
        const cell = at % 2 === 0 ? 'left' : 'right';
        const all = pair.map((one) => ({ command: 'PutSeat', data: { ...one, cell } }));
        const reply = await send('spread', { command: 'Transaction', data: { commands: all } });
        expect(reply.error).toBeUndefined();
      }
    };
    const counts = new Set();
    const read = async () => {
      while (isMoving) {
        const page = await list('spread', { params: { cell: 'left' }, consistency: 'any' });
        if (!page.mayBeTorn) counts.add(page.items.length);
      }
    };
    await Promise.all([move().finally(() => (isMoving = false)), read(), read()]);
    expect(counts).toEqual(new Set([0, pair.length]));
  });

  it('agree after a field is dropped, and after one with a default is added', async () => {
    const { note: _, ...kept } = SEAT.fields;
    const dropped = { ...SEAT, fields: kept, dropped: ['note'] };
    isNoteDropped = true;
    await applyKind(dropped);
    await compareAll();
    const zone = { type: 'id', default: 'z1' };
    await applyKind({ ...dropped, fields: { ...kept, zone }, indexes: [...SEAT.indexes, 'zone'] });
    await compareAll([...FILTERS.slice(0, 2), ['zone', 'z1']]);
    await writeRandomly();
    await compareAll([...FILTERS.slice(0, 2), ['zone', 'z1']]);
  });

  it('agree after a failover, and after the node has caught up', async () => {
    const leader = await cluster.busiest();
    await cluster.kill(leader);
    await writeRandomly();
    await compareAll(
      FILTERS,
      cluster.nodes.filter((node) => node !== leader),
    );
    await cluster.start(leader);
    await cluster.settled();
    await compareAll();
  });

  it('agree after a restore', async () => {
    const backup = join(cluster.folder, 'backup');
    await expectMetactl(cluster, `backup create ${backup}`);
    await writeRandomly();
    await restoreOnlyNode(cluster, backup);
    await cluster.settled();
    await compareAll();
  });
});

describe('a node whose database is silent', () => {
  let link: LinkProxy;

  beforeAll(async () => {
    const database = await openTestDatabase();
    const url = new URL(database.url);
    link = await LinkProxy.listen(0, Number(url.port));
    url.port = String(link.port);
    cluster = await TestCluster.start({ database, env: { DATABASE_URL: url.href } });
    await applyKind(SEAT);
  });
  afterAll(async () => {
    await link.close();
    await cluster.close();
  });

  it('answers a list from its index, although other lists hold all connections', async () => {
    const put = (name: string) =>
      send('prod', { command: 'PutSeat', data: { group: 'g', name, cell: 'a' } });
    const listIds = async () =>
      (await list('prod', { params: { cell: 'a' } })).items.map(({ id }) => id);
    await put('1');
    await eventually('the index answers', async () => {
      await listIds();
      return (await countPagesFromMemory()) > 0;
    });
    for (const towards of ['forward', 'backward']) link.misbehave('stall', towards);
    const sorted = { params: { sort: 'cell' }, consistency: 'any' };
    for (let at = 0; at < 8; at += 1)
      cluster.requestOnce('query.prod.ListSeats', sorted).catch(() => undefined);
    await put('2');
    expect(await listIds()).toEqual(['g/1', 'g/2']);
  });
});
