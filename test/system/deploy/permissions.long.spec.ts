import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import type { NatsConnection } from '@nats-io/transport-node';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../fixtures/needs.js';
import { TestNode } from '../../fixtures/cluster/test-node.js';
import { TenantBroker, type BrokerUser } from '../../fixtures/secured/tenant-broker.js';

let folder: string;
let broker: TenantBroker;
let node: TestNode;

async function start(): Promise<void> {
  folder = mkdtempSync(join(tmpdir(), 'metad-permissions-'));
  broker = await TenantBroker.start(folder);
  node = await TestNode.start(folder, { ...broker.env, ...SPREAD });
}

async function stop(): Promise<void> {
  await node.stop();
  await broker.stop();
  rmSync(folder, { recursive: true, force: true });
}

interface User {
  readonly name: string;
  open(): Promise<NatsConnection>;
}

const userOf = (name: BrokerUser): User => ({ name, open: () => broker.connect(name) });
const [acme, ann] = [userOf('acme'), userOf('ann')];
const [ops, witness] = [userOf('ops'), userOf('witness')];
const nodeUser: User = { name: 'node', open: () => broker.connectAsNode() };

/** Attempts a publish or subscription. Returns `allowed`, or the operation that was denied. */
async function verdictOn(
  user: User,
  act: 'publish' | 'subscription',
  subject: string,
): Promise<string> {
  const connection = await user.open();
  const refusals: string[] = [];
  const following = (async () => {
    for await (const status of connection.status()) {
      const { error } = status as { error?: { operation?: string; subject?: string } };
      if (error?.subject === subject) refusals.push(`${error.operation} refused`);
    }
  })();
  if (act === 'publish') connection.publish(subject, '{}');
  else connection.subscribe(subject, { callback: () => undefined });
  await connection.flush();
  await connection.close();
  await following;
  return refusals[0] ?? 'allowed';
}

const subjectsOf = (namespace: string) => ({
  command: `metad.v1.cmd.${namespace}.AssignResource`,
  query: `metad.v1.query.${namespace}.GetResource`,
  watch: `metad.v1.watch.${namespace}`,
  events: `metad.v1.evt.${namespace}.>`,
});
const own = {
  ...subjectsOf('acme'),
  tenant: 'metad.v1.cmd.acme.PlaceTenant',
  findTenant: 'metad.v1.query.acme.GetTenant',
};
const foreign = subjectsOf('bolt');
const others = [
  'metad.v1.p.1.cmd',
  'metad.v1.p.1.query',
  'metad.v1.p.1.cmd.by.token%3Aops',
  'metad.v1.p._watch.close',
  'metad.v1.p.n1.kind.change',
  'metad.v1.raft.metad.n1',
  'metad.v1.raft.metad.hints.metad',
  'metad.v1.evt.acme.resource.db-1',
  'metad.v1.audit.n1.command',
  '$SRV.PING.metad',
  '_INBOX.bolt.x',
  '_INBOX.$node.x',
];

type Row = readonly [User, 'publish' | 'subscription', readonly string[]];
const allowed: readonly Row[] = [
  [acme, 'publish', [own.command, own.query, own.watch]],
  [acme, 'subscription', ['_INBOX.acme.>', own.events]],
  [ann, 'publish', ['metad.v1.by.ann.acme.AssignResource', own.query, own.watch]],
  [ops, 'publish', ['metad.v1.admin._any.cluster.map', 'metad.v1.admin.n1.node.describe']],
  [ops, 'subscription', ['_INBOX._all.>', 'metad.v1.audit.>']],
  [nodeUser, 'publish', [...others.slice(0, 9), '_INBOX.acme.x']],
  [
    nodeUser,
    'subscription',
    ['metad.v1.cmd.*.*', 'metad.v1.by.*.*.*', 'metad.v1.raft.metad.n1', '$SRV.PING'],
  ],
  [nodeUser, 'subscription', ['_INBOX.$node.>']],
];
const forbidden: readonly Row[] = [
  [acme, 'publish', [foreign.command, foreign.query, foreign.watch, ...others]],
  [acme, 'publish', ['metad.v1.query._all.ListResources', 'metad.v1.admin._any.cluster.map']],
  [acme, 'subscription', ['>', 'metad.v1.>', foreign.events, '_INBOX.>', '_INBOX._all.>']],
  [ann, 'publish', [own.command, 'metad.v1.by.ann.bolt.AssignResource', ...others]],
  [ann, 'publish', ['metad.v1.by.bob.acme.AssignResource', 'metad.v1.by.*.acme.AssignResource']],
  [acme, 'publish', ['metad.v1.by.ann.acme.AssignResource', 'metad.v1.by.acme.acme.PlaceTenant']],
  [acme, 'subscription', ['metad.v1.cmd.acme.*', 'metad.v1.raft.>', 'metad.v1.p.>']],
  [acme, 'subscription', ['metad.v1.audit.>', 'metad.v1.audit.n1.command']],
  [ops, 'publish', [own.command, own.query, own.watch, ...others.slice(0, 9)]],
  [ops, 'subscription', ['>', '_INBOX.acme.>', 'metad.v1.evt.>', 'metad.v1.admin.>']],
  [nodeUser, 'publish', [own.command, own.query, 'somewhere.else']],
  [nodeUser, 'subscription', ['>', 'somewhere.else', '_INBOX.>', '_INBOX.acme.x']],
];
const flat = (rows: readonly Row[]) =>
  rows.flatMap(([user, act, subjects]) =>
    subjects.map((subject) => ({ user, act, subject, name: user.name })),
  );

/** Opens a watch and returns the reply subject of its messages, which is a node's inbox. */
async function answerSubject(connection: NatsConnection): Promise<string> {
  const inbox = '_INBOX.acme.watch';
  const first = new Promise<string>((resolve) => {
    connection.subscribe(inbox, {
      callback: (_error, { reply }) => void (reply && resolve(reply)),
    });
  });
  const request = JSON.stringify({ watchId: 'mine', inbox, from: 'snapshot' });
  await connection.request(own.watch, request, { timeout: patienceMs });
  return first;
}

async function ignoredRequests(): Promise<number> {
  const metrics = await (await fetch(`${node.http}/metrics`)).text();
  return Number(/^metad_unanswerable_requests_total\{.*\} (\d+)$/m.exec(metrics)?.[1]);
}

// The embedded broker has no users and no permissions.
describeWith(missingNatsServer(), 'each user', () => {
  beforeAll(start);
  afterAll(stop);

  it.each(flat(allowed))('$name: $act of $subject is allowed', async ({ user, act, subject }) => {
    expect(await verdictOn(user, act, subject)).toBe('allowed');
  });

  it.each(flat(forbidden))('$name: $act of $subject is refused', async ({ user, act, subject }) => {
    expect(await verdictOn(user, act, subject)).toBe(`${act} refused`);
  });

  it('can use the client library as a tenant service', async () => {
    const connection = await acme.open();
    const options = { namespace: 'acme', timeoutMs: patienceMs };
    const client = await MetadClient.over(connection, options);
    const name = { tenantId: 'acme', resourceId: 'db-1' };
    const watch = client.watch({ kind: 'resource' }, { from: 'snapshot' });
    const changes = watch[Symbol.asyncIterator]();
    expect((await changes.next()).value).toMatchObject({ event: 'snapshot-end' });
    await client.command('AssignResource', { ...name, node: 'node-a' });
    expect((await changes.next()).value).toMatchObject({ type: 'ResourceAssigned' });
    const strictly = { consistency: 'linearizable' } as const;
    expect((await client.query('GetResource', name, strictly)).item.data.node).toBe('node-a');
    await expect(client.in('bolt').command('EvictTenant', { tenantId: 'x' })).rejects.toMatchObject(
      {
        code: 'FORBIDDEN',
      },
    );
    await changes.return?.();
    await client.close();
    await connection.close();
  });

  it('finds no node on the subject of a kind without METAD_WATCH_KINDS', async () => {
    const connection = await acme.open();
    const asked = connection.request(`${own.watch}.tenant`, '{"ping":true}', {
      timeout: patienceMs,
    });
    await expect(asked).rejects.toThrow(/no responders/i);
    await connection.close();
  });

  it('can ping the nodes, and receive heartbeats from the node that it names', async () => {
    const connection = await acme.open();
    const ask = async (body) =>
      (await connection.request(own.watch, JSON.stringify(body), { timeout: patienceMs })).json();
    expect(await ask({ ping: true })).toEqual({ node: 'n1' });
    const inbox = '_INBOX.acme.named';
    const events: string[] = [];
    connection.subscribe(inbox, {
      callback: (_error, message) => void events.push(message.json<any>().event),
    });
    const reply = await ask({ watchId: 'named', inbox, node: 'n1', heartbeat: true });
    expect(reply).toMatchObject({ node: 'n1', heartbeatMs: 500 });
    await eventually('a heartbeat arrives', () => events.includes('heartbeat'));
    expect(await ask({ close: 'named', inbox })).toEqual({ closed: 'named' });
    await connection.close();
  });

  it('gets replies only on its own inboxes, whatever reply subject a request names', async () => {
    const [all, connection] = [await witness.open(), await acme.open()];
    const heard: string[] = [];
    all.subscribe('_INBOX.>', { callback: (_error, { subject }) => void heard.push(subject) });
    await all.flush();
    const answers = await answerSubject(connection);
    const places = [
      answers.replace(/\d+$/, '7'),
      answers.replace(/\.\w+\.\w+$/, '.1'),
      '_INBOX.$node.x',
      '_INBOX.bolt.x',
      '_INBOX._all.x',
      '_INBOX.x',
      '_INBOX.acme',
      '_INBOX_acme.x',
      'metad.v1.raft.metad.n1',
      'metad.v1.p._watch.close',
      '$SRV.PING',
    ];
    const before = await ignoredRequests();
    for (const reply of places) {
      const data = { tenantId: 'taken', cell: 'a' };
      connection.publish(own.tenant, JSON.stringify({ commandId: randomUUID(), data }), { reply });
      connection.publish(own.query, '{"params":{"tenantId":"a","resourceId":"b"}}', { reply });
      connection.publish(own.watch, '{"watchId":"w","inbox":"_INBOX.acme.w"}', { reply });
      const watch = JSON.stringify({ watchId: 'w', inbox: reply, from: 'snapshot' });
      const refusal = await connection.request(own.watch, watch, { timeout: patienceMs });
      expect(refusal.json()).toMatchObject({
        error: { details: { faults: [{ field: 'inbox' }] } },
      });
    }
    await eventually('all are counted', async () => {
      return (await ignoredRequests()) === before + 3 * places.length;
    });
    const asked = { timeout: patienceMs };
    const tenant = await connection.request(
      own.findTenant,
      '{"params":{"tenantId":"taken"}}',
      asked,
    );
    expect(tenant.json()).toMatchObject({ error: { code: 'NOT_FOUND' } });
    await all.flush();
    expect(heard.filter((subject) => !subject.startsWith('_INBOX.acme.'))).toEqual([]);
    expect(heard.length).toBeGreaterThan(places.length);
  });

  it('is limited in its number of watches, without affecting other namespaces', async () => {
    const openWatches = async (user: User, namespace: string, count: number) => {
      const connection = await user.open();
      const inbox = `_INBOX.${namespace}.many`;
      connection.subscribe(`${inbox}.*`, { callback: (_error, message) => void message.respond() });
      const asked = Array.from({ length: count }, async (_, at) => {
        const request = JSON.stringify({ watchId: `many-${at}`, inbox: `${inbox}.${at}` });
        const options = { timeout: patienceMs };
        const reply = await connection.request(subjectsOf(namespace).watch, request, options);
        return reply.json<{ error?: { details: { limit: string } } }>().error?.details.limit;
      });
      return new Set(await Promise.all(asked));
    };
    expect(await openWatches(acme, 'acme', 1_100)).toEqual(new Set([undefined, 'watches']));
    expect(await openWatches(witness, 'bolt', 100)).toEqual(new Set([undefined]));
  });

  it("has its authenticated identity reported in watches, and cannot use another's", async () => {
    const connection = await ann.open();
    const own = { namespace: 'acme', inboxPrefix: '_INBOX.acme.ann', timeoutMs: patienceMs };
    const client = await MetadClient.over(connection, { ...own, user: 'ann', actor: 'bob' });
    const changes = client.watch({ kind: 'tenant' }, { from: 'snapshot' })[Symbol.asyncIterator]();
    expect((await changes.next()).value).toMatchObject({ event: 'snapshot-end' });
    await client.command('PlaceTenant', { tenantId: 'of-ann', cell: 'eu' });
    expect((await changes.next()).value).toMatchObject({ actor: 'bob', provedBy: 'nats:ann' });
    const commands = [...'abcdefgh'].map((tenantId) => ({
      command: 'PlaceTenant' as const,
      data: { tenantId, cell: 'eu' },
    }));
    expect((await client.transaction(commands)).position).toContain(',');
    for (let left = commands.length; left > 0; left -= 1) {
      expect((await changes.next()).value).toMatchObject({ actor: 'bob', provedBy: 'nats:ann' });
    }
    const claimed = { meta: { actor: 'nats:bob' } };
    await expect(
      client.command('PlaceTenant', { tenantId: 'of-bob', cell: 'eu' }, claimed),
    ).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      details: { faults: [{ field: 'meta.actor' }] },
    });
    const bob = await MetadClient.over(connection, { ...own, user: 'bob' });
    await expect(
      bob.command('PlaceTenant', { tenantId: 'of-bob', cell: 'eu' }),
    ).rejects.toMatchObject({ code: 'FORBIDDEN' });
    await changes.return?.();
    for (const each of [client, bob]) await each.close();
    await connection.close();
  });

  it('can send administration requests as an operator', async () => {
    const connection = await ops.open();
    const reply = await connection.request('metad.v1.admin.n1.node.describe', '{}', {
      timeout: patienceMs,
    });
    expect(reply.json()).toMatchObject({ node: 'n1' });
    await connection.close();
  });
});
