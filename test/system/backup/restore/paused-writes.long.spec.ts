import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { MetadClient } from '@metad/client';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';

const fields = { email: { type: 'text' } };
const user = { kind: 'user', about: 'Users', key: ['name'], fields, uniqueInNamespace: ['email'] };
const put = (name) => ({ command: 'PutUser', data: { name, email: name } });
const instance = { service: 'api', instanceId: 'i-1' };
const first = { commandId: randomUUID(), data: put('first').data };

let cluster, writers, lock, history;
let isWriting = true;

const metactl = (line) =>
  cluster.metactl(line.split(' '), { METAD_BACKUP: join(cluster.folder, 'backup') });
const metrics = async (node) => (await fetch(`${cluster.httpOf(node)}/metrics`)).text();
const command = (subject, data, more = {}) =>
  cluster.request(`cmd.${subject}`, { commandId: randomUUID(), data, ...more });

/** Writes single records or pairs, and leaves all retries to the client. */
async function startWriter(namespace, size) {
  const writer = { acknowledged: [], refusals: 0 };
  const client = await MetadClient.over(cluster.nats, {
    namespace,
    subjectPrefix: cluster.broker.prefix,
    timeoutMs: patienceMs,
    onRetry: ({ error }) => (writer.refusals += Number(error.details.limit === 'writesPaused')),
  });
  async function write() {
    while (isWriting) {
      const names = Array.from({ length: size }, () => randomUUID());
      if (size === 1) await client.command('PutUser', put(names[0]).data);
      else await client.command('Transaction', { commands: names.map(put) });
      writer.acknowledged.push(...names);
      await sleep(5);
    }
  }
  return Object.assign(writer, { client, ended: write().catch((error) => error) });
}

/** Waits until every writer's count has grown. */
async function untilAllAdvance(what, count, by = 1) {
  const before = writers.map(count);
  await eventually(what, () => writers.every((one, at) => count(one) >= before[at] + by));
}
const untilAllWrite = () =>
  untilAllAdvance('all write', ({ acknowledged }) => acknowledged.length, 40);
const untilAllAreRefused = () => untilAllAdvance('all are refused', ({ refusals }) => refusals);

async function readHistory() {
  await cluster.settled();
  return cluster.rows('n1', 'SELECT kind, record_id AS id, version FROM history ORDER BY 1, 2, 3');
}

function expectAcknowledgedWrites(rows) {
  const stored = rows.filter(({ kind }) => kind === 'user').map(({ id }) => id);
  expect(stored.sort()).toEqual(
    ['first', ...writers.flatMap(({ acknowledged }) => acknowledged)].sort(),
  );
}

beforeAll(async () => {
  const env = { ...FREQUENT_SNAPSHOTS, METAD_GATHERED_NAMESPACES: 'eu', METAD_REPLICAS: '3' };
  cluster = await TestCluster.start({ nodes: 3, partitions: 4, database: true, env });
  await cluster.admin('_any', 'kind.apply', { written: user });
  await cluster.request('cmd.prod.PutUser', first);
  lock = { group: 'jobs', name: 'nightly', owner: 'ann', ttlMs: patienceMs };
  writers = await Promise.all(
    ['prod', 'eu'].flatMap((name) => [1, 2].map((size) => startWriter(name, size))),
  );
});
afterAll(async () => {
  isWriting = false;
  await Promise.all((writers ?? []).map(({ client }) => client.close()));
  await cluster?.close();
});

it('stops the running writers, but not the renewals', async () => {
  await untilAllWrite();
  const { fence } = await command('prod._AcquireLock', lock);
  await command('prod.RegisterInstance', {
    ...instance,
    address: '10.0.0.1',
    port: 80,
    ttlMs: 3_000,
  });
  expect(await metactl('cluster pause-writes')).toMatchObject({
    code: 0,
    out: expect.stringContaining('writes are paused'),
  });
  history = await readHistory();
  await untilAllAreRefused();
  expectAcknowledgedWrites(history);
  expect(await command('prod._AcquireLock', lock, { expect: { fence } })).toMatchObject({
    outcome: 'applied',
    fence,
  });
});

it.each([
  ['kind.apply', { written: { ...user, about: 'People' } }],
  ['quota.set', { namespace: 'prod', quota: { records: 100_000 } }],
  ['retention.set', { keepMs: 86_400_000 }],
  ['retention.trim', { before: 'now' }],
  [
    'record.set',
    {
      commandId: randomUUID(),
      namespace: 'prod',
      data: { kind: 'user', id: 'set', data: put('set').data },
    },
  ],
  ['record.erase', { namespace: 'gone' }],
  ['bucket.set', { name: 'users', namespace: 'prod', kind: 'user' }],
  ['cluster.replicas', { factor: 'all' }],
])('refuses %s', async (operation, body) => {
  const error = await eventually('a leader answers', async () => {
    const reply = await cluster.requestOnce(`admin._any.${operation}`, body);
    return reply.error?.code !== 'NO_LEADER' && (reply.error ?? reply);
  });
  expect(error).toMatchObject({ code: 'OVERLOADED', details: { limit: 'writesPaused' } });
});

it('serves duplicates, reading transactions, named readers and backups', async () => {
  expect(await cluster.request('cmd.prod.PutUser', first)).toMatchObject({ outcome: 'duplicate' });
  for (const { client, acknowledged } of writers) {
    const ids = acknowledged.slice(0, 8);
    const commands = ids.map((id) => ({ command: 'get', data: { kind: 'user', id } }));
    const { reads } = await client.command('Transaction', { commands });
    expect(reads.map(({ id }) => id)).toEqual(ids);
  }
  const cache = cluster.client.cache('user', { reader: 'router', maxStaleMs: 3_000 });
  await cache.ready();
  await untilAllAdvance('the bound has passed', ({ refusals }) => refusals, 4);
  await eventually('the cache serves', () => cache.standing().ready && cache.get('first'));
  expect((await metactl('reader list')).out).toContain('router');
  await cache.close();
  expect(await metactl('backup create')).toMatchObject({ code: 0 });
  expect((await metactl('cluster status')).out).toMatch(/newest backup: \d/);
});

it('reports the pause, and no overload', async () => {
  expect(JSON.parse((await metactl('cluster status -o json')).out).pause).toEqual({
    complete: true,
    partitions: [1, 2, 3, 4],
  });
  expect((await metactl('check health')).out).toContain('writes are paused');
  expect((await metactl('audit list')).out).toContain('pause-writes');
  const all = await Promise.all(cluster.nodes.map(metrics));
  for (const text of all) expect(text).toMatch(/^metad_paused_partitions\S* 5$/m);
  expect(all.join()).toContain('outcome="paused"');
  expect(all.join()).not.toContain('writesPaused');
});

it('changes nothing across a failover and a restart of all nodes', async () => {
  await cluster.kill(await cluster.busiest());
  await untilAllAreRefused();
  await cluster.kill(...cluster.nodes);
  await cluster.start(...cluster.nodes);
  await untilAllAreRefused();
  expect(await cluster.admin('_any', 'cluster.pause-writes')).toEqual({ paused: true });
  expect(await readHistory()).toEqual(history);
});

it('completes the waiting calls and expiries after a resume', async () => {
  expect(await metactl('cluster resume-writes')).toMatchObject({ code: 0 });
  await untilAllWrite();
  isWriting = false;
  expect(await Promise.all(writers.map(({ ended }) => ended))).toEqual(
    writers.map(() => undefined),
  );
  expectAcknowledgedWrites(await readHistory());
  await eventually(
    'the instance expires',
    async () => (await cluster.rows('n1', 'SELECT 1 FROM instance')).length === 0,
  );
  expect((await metactl('check health')).out).not.toContain('paused');
});
