import 'reflect-metadata';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { ClientNats } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { describeManagedFields, KINDS_FILE } from '../../contract/managed-fields.suite.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { clientWay } from '../contract/ways/way.js';

interface Line {
  readonly pid: number;
  readonly id?: string;
  readonly partition: number;
  readonly index: number;
  readonly holding?: string;
  readonly note?: string;
  readonly before?: object;
  readonly onBus?: string;
  readonly signal?: string;
  readonly visitor?: string;
  readonly ordering?: string;
  readonly mailing?: string;
  readonly mailed?: string;
}

const folder = mkdtempSync(join(tmpdir(), 'metad-application-'));
const file = join(folder, 'events.jsonl');
let cluster: TestCluster;

beforeAll(async () => {
  writeFileSync(file, '');
  cluster = await TestCluster.start({
    nodes: 3,
    partitions: 3,
    database: true,
    program: join(import.meta.dirname, '../../fixtures/application-node.mjs'),
    env: {
      ...SPREAD,
      ...FREQUENT_SNAPSHOTS,
      APPLICATION_EVENTS: file,
      APPLICATION_KINDS: KINDS_FILE,
    },
  });
});
afterAll(async () => {
  await cluster.close();
  rmSync(folder, { recursive: true, force: true });
});

const lines = () =>
  readFileSync(file, 'utf8')
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as Line);
const received = () => lines().filter(({ id }) => id !== undefined);

/** The ids of all resources that the tests have assigned. */
const assigned: string[] = [];

async function assign(tenantId: string, resourceId: string) {
  const data = { tenantId, resourceId, node: 'node-a' };
  const body = { commandId: randomUUID(), data, meta: { actor: 'scheduler' } };
  expect(await cluster.request('cmd.prod.AssignResource', body)).not.toHaveProperty('error');
  assigned.push(`${tenantId}/${resourceId}`);
}

/** Assigns a resource to each of enough tenants to reach every partition. */
const assignEverywhere = (resourceId: string) =>
  Promise.all(Array.from({ length: 30 }, (_, tenant) => assign(`tenant-${tenant}`, resourceId)));

const allDelivered = () =>
  eventually('every event has been delivered', () => {
    const ids = new Set(received().map(({ id }) => id));
    return assigned.every((id) => ids.has(id));
  });

async function expectEachOnceInOrder() {
  await allDelivered();
  const events = received();
  expect(events.map(({ id }) => id).sort()).toEqual([...assigned].sort());
  for (const partition of [1, 2, 3]) {
    const indexes = events.filter((one) => one.partition === partition).map((one) => one.index);
    expect(indexes.length).toBeGreaterThan(0);
    expect(indexes).toEqual([...indexes].sort((a, b) => a - b));
  }
}

describe("an application's @EventsHandler", () => {
  it('receives each event on one node, in log order', async () => {
    for (const resource of ['a', 'b', 'c']) await assignEverywhere(resource);
    await expectEachOnceInOrder();
    expect(received()[0]).toMatchObject({ node: 'node-a', actor: 'scheduler' });
  });

  it('affects no projection by failing or by changing its event', async () => {
    await cluster.settled();
    expect(cluster.logs()).toContain('this handler fails at first');
    const rows = await cluster.rows('n1', 'SELECT node, count(*)::int FROM resource GROUP BY node');
    expect(rows).toEqual([{ node: 'node-a', count: assigned.length }]);
  });

  it('loses and repeats nothing while leadership moves and nodes restart', async () => {
    for (const node of cluster.nodes) {
      const moves = [1, 2, 3].map((partition) =>
        cluster.admin(node, 'partition.transfer', { partition, to: node }),
      );
      await Promise.all([assignEverywhere(`moved-to-${node}`), ...moves]);
    }
    await Promise.all([assignEverywhere('restart'), cluster.restart('n3')]);
    await expectEachOnceInOrder();
    expect(new Set(received().map(({ pid }) => pid)).size).toBeGreaterThan(1);
  });

  it.each(['resource', 'history'])('receives nothing again from a rebuild of %s', async (name) => {
    const { jobId } = await cluster.admin<{ jobId: string }>('n2', 'projection.rebuild', { name });
    await assignEverywhere(`during-${name}`);
    await eventually('the rebuild is done', async () => {
      return (await cluster.admin<{ state: string }>('n2', 'job.show', { jobId })).state === 'done';
    });
    await assignEverywhere(`after-${name}`);
    await expectEachOnceInOrder();
  });

  it('keeps receiving events while a projection is paused, and gets no repeats on resume', async () => {
    await cluster.admin('n1', 'projection.pause', { name: 'resource' });
    await assignEverywhere('paused');
    await allDelivered();
    await cluster.admin('n1', 'projection.resume', { name: 'resource' });
    await assignEverywhere('resumed');
    await expectEachOnceInOrder();
  });

  it('receives the events of a kind that is applied at run time', async () => {
    const fields = { text: { type: 'text' } };
    const written = { kind: 'note', about: 'Notes', key: ['name'], fields };
    expect(await cluster.admin('n1', 'kind.apply', { written })).not.toHaveProperty('error');
    await cluster.client.command('PutNote' as never, { name: 'a', text: 'hello' } as never);
    await eventually('the note arrives', () => lines().some(({ note }) => note === 'hello'));
  });

  it('shares its events with an injected EventBus', () => {
    expect(lines().filter(({ onBus }) => onBus === 'hello')).toHaveLength(1);
  });

  it('receives a version that is older than a field with its first default', async () => {
    for (const value of [1, 5]) {
      const fields = { text: { type: 'text' }, price: { type: 'integer', default: value } };
      const written = { kind: 'note', about: 'Notes', key: ['name'], fields };
      expect(await cluster.admin('n1', 'kind.apply', { written })).not.toHaveProperty('error');
    }
    const rewrite = await eventually('the rewrite arrives', () =>
      lines().find((one) => one.before),
    );
    expect(rewrite.before).toEqual({ name: 'a', text: 'hello', price: 1 });
  });

  it('does not receive the history again when the schema is dropped and rebuilt', async () => {
    const before = received().length;
    await eventually('the schema is dropped', () =>
      cluster.rows('n1', 'DROP SCHEMA metad CASCADE'),
    );
    await eventually('the tables are back', async () => {
      const [row] = await cluster.rows('n1', 'SELECT count(*)::int FROM resource');
      return row?.['count'] === assigned.length;
    });
    await assignEverywhere('after-drop');
    await allDelivered();
    // If leadership moves while the cursors are missing, the new leader may repeat the last events.
    const since = received().slice(before);
    expect(since.filter(({ id }) => /\/[abc]$|moved-to/.test(id ?? ''))).toEqual([]);
    assigned.length = 0;
    writeFileSync(file, '');
  });

  it('receives an event on another node if its node is killed while handling it', async () => {
    writeFileSync(`${file}.hold`, '');
    await assign('acme', 'held');
    const { pid } = await eventually('a handler has begun', () => lines().find((l) => l.holding));
    await assign('acme', 'next');
    // Projections do not wait for the handler.
    await eventually('both rows are written', async () => {
      const rows = await cluster.rows('n1', "SELECT 1 FROM resource WHERE tenant_id = 'acme'");
      return rows.length === 2;
    });
    const holder = cluster.nodes.find((name) => cluster.node(name).pid === pid)!;
    await cluster.kill(holder);
    rmSync(`${file}.hold`);
    await allDelivered();
    expect(
      received()
        .map(({ id }) => id)
        .slice(-2),
    ).toEqual(['acme/held', 'acme/next']);
    expect(received().at(-1)?.pid).not.toBe(pid);
    await cluster.start(holder);
  });
});

describe("an application's global guards, interceptors and filters", () => {
  const place = (tenantId: string) => ({ commandId: randomUUID(), data: { tenantId, cell: 'eu' } });

  async function post(path: string, body: object) {
    const response = await fetch(`${cluster.httpOf('n1')}/api/v1/${path}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(body),
    });
    return { status: response.status, body: (await response.json()) as object };
  }

  beforeAll(() => cluster.settled());

  it('see commands, queries and administration over NATS', async () => {
    const interceptedAs = 'rpc';
    const placed = await cluster.request('cmd.prod.PlaceTenant', place('acme'));
    expect(placed).toMatchObject({ record: { id: 'acme' }, interceptedAs });
    const found = await cluster.request('query.prod.GetTenant', { params: { tenantId: 'acme' } });
    expect(found).toMatchObject({ item: { id: 'acme' }, interceptedAs });
    expect(await cluster.admin('n2', 'node.describe')).toMatchObject({ node: 'n2', interceptedAs });
  });

  it('see requests over HTTP', async () => {
    const described = await post('admin/_any/node/describe', {});
    expect(described).toMatchObject({ status: 200, body: { node: 'n1', interceptedAs: 'http' } });
  });

  it.each([
    ['banned', 'FORBIDDEN', 403],
    ['anonymous', 'UNAUTHENTICATED', 401],
  ])('reject a request for %s with %s', async (tenantId, code, status) => {
    const error = { code, status, definite: true };
    const query = { params: { tenantId } };
    expect(await cluster.request('cmd.prod.PlaceTenant', place(tenantId))).toMatchObject({ error });
    expect(await cluster.request('query.prod.GetTenant', query)).toMatchObject({ error });
    const overHttp = await post('commands/prod/PlaceTenant', place(tenantId));
    expect(overHttp).toMatchObject({ status, body: { error } });
  });

  it('handle their own exceptions before the filter of metad', async () => {
    const overNats = await cluster.requestOnce('cmd.prod.PlaceTenant', place('late'));
    expect(overNats.error).toMatchObject({ code: 'OVERLOADED', message: 'sold out' });
    const overHttp = await post('commands/prod/PlaceTenant', place('late'));
    expect(overHttp).toEqual({ status: 418, body: { message: 'sold out' } });
  });

  it('cannot make replicas diverge by changing a command', async () => {
    const reply = await cluster.request('cmd.prod.PlaceTenant', place('tampered'));
    expect(reply).toMatchObject({ record: { data: { cell: 'eu' } } });
    await cluster.settled();
  });

  it('do not hide the cause when a body is malformed', async () => {
    const { error } = await cluster.request('cmd.prod.PlaceTenant', '{"data":');
    expect(error?.message).toContain('not JSON');
  });
});

describeManagedFields('in kinds that are defined in TypeScript', () =>
  clientWay(cluster.broker, 'leader'),
);

describe("an application's controllers", () => {
  let client: ClientNats;
  beforeAll(async () => {
    client = new ClientNats({ servers: [cluster.broker.url] });
    await eventually('the client connects', () => client.connect());
  });
  afterAll(() => client.close());

  const order = (item: string) =>
    lastValueFrom(client.send<object>(`shop.${cluster.broker.cluster}.order`, { item }));

  it.each([
    ['json', 201, '{"item":"tea"}', '"item":"tea"'],
    ['x-www-form-urlencoded', 201, 'item=tea', '"item":"tea"'],
    ['json', 400, '{"item":', 'JSON'],
    ['json', 413, JSON.stringify({ item: 'x'.repeat(1_000_000) }), 'too large'],
  ])('answer a body of type %s with %d', async (type, status, body, text) => {
    const headers = { 'content-type': `application/${type}` };
    const response = await fetch(`${cluster.httpOf('n1')}/shop`, { method: 'POST', headers, body });
    expect([response.status, await response.text()]).toEqual([
      status,
      expect.stringContaining(text),
    ]);
  });

  it("receive the events and requests of Nest's client", async () => {
    cluster.nats.publish(`shop.${cluster.broker.cluster}.visit`, 'not JSON');
    await eventually('the error is logged', () =>
      cluster.logs().includes('failed to handle a message'),
    );
    client.emit(`shop.${cluster.broker.cluster}.visit`, { visitor: 'acme' });
    await eventually('the handler fails', () => cluster.logs().includes('the shop is closed'));
    expect(await order('tea')).toEqual({ item: 'tea', interceptedAs: 'rpc' });
    expect(lines().filter(({ visitor }) => visitor)).toHaveLength(1);
  });

  it.each([
    ['unknown', 'no such item'],
    ['broken', 'Internal server error'],
    ['huge', "the reply could not be sent; see the node's log"],
  ])('answer the order "%s" with an error', (item, message) =>
    expect(order(item)).rejects.toEqual({ status: 'error', message }),
  );

  it('are named at startup if they will not work', () => {
    expect(cluster.node('n1').text.match(/"route":"[^"]*"|pattern \S+ receives nothing/g)).toEqual([
      '"route":"POST /api/v1/shop"',
      'pattern shop.kafka receives nothing',
    ]);
  });

  it('finish their calls when the node stops, and so do the shutdown hooks', async () => {
    writeFileSync(`${file}.hold`, '');
    const reply = order('slow');
    const { pid } = await eventually('the call has begun', () => lines().find((l) => l.ordering));
    const node = cluster.nodes.map((name) => cluster.node(name)).find((one) => one.pid === pid)!;
    const stopped = node.stop();
    await node.says(/"msg":"stopping"/);
    rmSync(`${file}.hold`);
    expect(await reply).toMatchObject({ item: 'slow' });
    expect(await stopped).toBe(0);
    expect(lines()).toContainEqual({ pid, signal: 'SIGTERM' });
  });
});

it('finishes the running commands of a saga before the drain and the shutdown hooks', async () => {
  writeFileSync(`${file}.hold`, '');
  for (let at = 0; at < 10; at += 1) await assign('mail', String(at));
  const begun = () => lines().filter(({ mailing }) => mailing);
  await eventually('the commands have begun', () => begun().length > 0);
  const { pid } = begun()[0]!;
  const node = cluster.nodes.map((name) => cluster.node(name)).find((one) => one.pid === pid)!;
  const stopped = node.stop();
  await node.says(/"msg":"stopping"/);
  rmSync(`${file}.hold`);
  expect(await stopped).toBe(0);
  expect(node.text.lastIndexOf('sent a mail')).toBeLessThan(node.text.indexOf('"msg":"drained"'));
  const own = lines().filter((line) => line.pid === pid);
  const mailed = own.flatMap((line) => line.mailed ?? []);
  expect(mailed.pop()).toBe('closed');
  expect(mailed.sort()).toEqual(own.flatMap((line) => line.mailing ?? []).sort());
});
