// Three nodes on a nats-server with the broker's file of `metad init`.
import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { SPREAD } from '../../../cluster/process/metad-node.js';
import { connectTo } from '../../../fixtures/broker/test-broker.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { describeWith, missingNatsServer } from '../../../fixtures/needs.js';
import { startGeneratedBroker } from '../../../fixtures/secured/generated-broker.js';

const range = (length) => Array.from({ length }, (_, at) => at);

const NOTE = { kind: 'note', about: 'A text', key: ['name'], fields: { text: { type: 'text' } } };
const KINDS = {
  'a built-in kind': {
    names: { put: 'PlaceTenant', remove: 'EvictTenant', get: 'GetTenant' },
    key: 'tenantId',
    field: 'cell',
  },
  'an applied kind without types': {
    names: { put: 'PutNote', remove: 'DeleteNote', get: 'GetNote' },
    key: 'name',
    field: 'text',
  },
};

let folder, broker, cluster;
let records = 0;
const cleanups = [];

async function connect(user, options = {}) {
  const connection = await connectTo(broker.server.url, broker.login(user));
  const client = await MetadClient.over(connection, {
    namespace: 'prod',
    timeoutMs: patienceMs,
    ...options,
  });
  cleanups.push(
    () => connection.close(),
    () => client.close(),
  );
  return client;
}

function recordsOf(client, { names, key, field }, count) {
  return range(count).map(() => {
    const id = { [key]: `r${(records += 1)}` };
    return {
      put: (value = 'x') => client.command(names.put, { ...id, [field]: value }),
      putWithOther: (value) =>
        client.transaction(
          [{ [key]: randomUUID() }, id].map((one) => ({
            command: names.put,
            data: { ...one, [field]: value },
          })),
        ),
      remove: () => client.command(names.remove, id, { ifExists: true }),
      read: async () => (await client.find(names.get, id))?.item.data[field],
    };
  });
}

const countLeft = async (all) =>
  (await Promise.all(all.map(({ read }) => read()))).filter(Boolean).length;

/** Returns true if each reply has a higher version than that of the call before it. */
const haveRisingVersions = (replies) =>
  replies.every(({ version }, at) => at === 0 || version > replies[at - 1].version);

describeWith(missingNatsServer(), 'the commands of one record', () => {
  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'metad-order-'));
    broker = await startGeneratedBroker(folder);
    const { server, seedFile, login } = broker;
    cluster = await TestCluster.start({
      nodes: 3,
      broker: { url: server.url, prefix: 'metad.v1', cluster: 'metad', close: () => server.stop() },
      login: login('admin'),
      env: { ...SPREAD, NATS_NKEY: seedFile('node') },
    });
    await cluster.admin('_any', 'kind.apply', { written: NOTE });
  });

  afterAll(async () => {
    while (cleanups.length > 0) await cleanups.pop()();
    await cluster?.close();
    rmSync(folder, { recursive: true, force: true });
  });

  const ROLES = { 'the service role': 'app', 'all permissions': 'admin' };
  const cases = Object.keys(ROLES).flatMap((role) =>
    Object.keys(KINDS).map((kind) => [role, kind]),
  );

  describe.each(cases)('with %s and %s', (role, kindName) => {
    const kind = KINDS[kindName];

    it('leave no record of a put and a delete, from a new client and later', async () => {
      const client = await connect(ROLES[role]);
      const all = recordsOf(client, kind, 80);
      await Promise.all(all.slice(0, 40).flatMap(({ put, remove }) => [put(), remove()]));
      for (const { put, remove } of all.slice(40)) await Promise.all([put(), remove()]);
      expect(await countLeft(all)).toBe(0);
    });

    it('leave no record if they are called at different times of a pause', async () => {
      const refusals = [];
      const onRetry = ({ error }) => refusals.push(error.details.limit);
      const all = recordsOf(await connect(ROLES[role], { onRetry }), kind, 40);
      await cluster.admin('_any', 'cluster.pause-writes');
      const calls = all.map(({ put }) => put());
      await eventually('the puts are refused', () => {
        return refusals.filter((limit) => limit === 'writesPaused').length >= all.length;
      });
      calls.push(...all.map(({ remove }) => remove()));
      await cluster.admin('_any', 'cluster.resume-writes');
      await Promise.all(calls);
      expect(await countLeft(all)).toBe(0);
    });
  });

  it.each(Object.keys(ROLES))('take effect in order in a burst of 1,200 with %s', async (role) => {
    const [record] = recordsOf(await connect(ROLES[role]), KINDS['a built-in kind'], 1);
    const replies = await Promise.all(range(1_200).map((at) => record.put(String(at))));
    expect(haveRisingVersions(replies)).toBe(true);
    expect(await record.read()).toBe('1199');
  });

  it('include reads during a pause, which follow each other but not a refused put', async () => {
    const retried = [];
    const client = await connect('app', { onRetry: ({ name }) => retried.push(name) });
    const get = (id) => ({ command: 'get', data: { kind: 'note', id } });
    const read = (id, others) => client.transaction([id, ...others].map(get));
    const many = range(8).map((at) => `other${at}`);
    await cluster.admin('_any', 'cluster.pause-writes');
    const first = { commandId: randomUUID(), data: { commands: [get('unchanged')] } };
    for (const body of [first, { ...first, commandId: randomUUID(), after: [first.commandId] }])
      expect(await cluster.request('cmd.prod.Transaction', body)).toMatchObject({ reads: [null] });
    await Promise.all(range(20).map((at) => read('unchanged', at % 4 < 2 ? [] : many)));
    const puts = ['near', 'far'].map((name) => client.command('PutNote', { name, text: 'new' }));
    const reads = [read('near', []), read('far', many)];
    await eventually(
      'the puts are refused twice',
      () => retried.filter((name) => name === 'PutNote').length >= 4,
    );
    await cluster.admin('_any', 'cluster.resume-writes');
    await Promise.all(puts);
    const texts = (await Promise.all(reads)).map(({ reads: [first] }) => first?.data.text);
    expect(texts).toEqual(['new', 'new']);
  });

  it('are refused if they name a predecessor that does not come', async () => {
    const body = { commandId: randomUUID(), data: { name: 'early', text: 'x' } };
    const { error } = await eventually('the leader answers', async () => {
      const reply = await cluster.requestOnce('cmd.prod.PutNote', {
        ...body,
        after: [randomUUID()],
      });
      return reply.error?.code !== 'NO_LEADER' && reply;
    });
    expect(error).toMatchObject({ code: 'OVERLOADED', details: { limit: 'after' } });
    expect(await cluster.request('cmd.prod.PutNote', body)).toMatchObject({ outcome: 'applied' });
  });

  it('have their keys reported, and a malformed question rejected', async () => {
    const ask = (keysOf) => cluster.request('cmd.prod.PutNote', { keysOf });
    expect(await ask(['PutNote', 'DeleteNote', 'Nothing'])).toMatchObject({
      gathered: false,
      kinds: [{ kind: 'note', key: ['name'], commands: expect.arrayContaining(['PatchNote']) }],
    });
    expect(await ask(7)).toMatchObject({ error: { code: 'INVALID_ARGUMENT' } });
  });

  it('take effect in order beyond a quota, and while a node is killed', async () => {
    await cluster.admin('_any', 'quota.set', { namespace: 'prod', quota: { commands: 32 } });
    const all = recordsOf(await connect('app'), KINDS['an applied kind without types'], 6);
    const victim = await cluster.busiest();
    const calls = all.map(({ put, putWithOther }, nth) =>
      range(40).map((at) => (nth < 3 && at % 4 < 2 ? putWithOther : put)(String(at))),
    );
    await calls[0][10];
    await cluster.kill(victim);
    for (const replies of calls) expect(haveRisingVersions(await Promise.all(replies))).toBe(true);
  });
});
