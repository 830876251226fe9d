import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { EraseReply, RetentionCheckReply, RetentionReply, TrimReply } from '@metad/client';
import { ADMIN_REPLY_SCHEMAS } from '../../../src/admin/reply-schemas.js';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { eventually } from '../../fixtures/eventually.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start({
    nodes: 3,
    database: true,
    env: { ...SPREAD, ...FREQUENT_SNAPSHOTS },
  });
});
afterAll(() => cluster.close());

/** Runs an operation that must succeed, and checks its reply against the published schema. */
async function admin<Reply>(name: keyof typeof ADMIN_REPLY_SCHEMAS, body: object = {}) {
  const reply = await cluster.request(`admin.n1.${name}`, body);
  expect(reply.error).toBeUndefined();
  ADMIN_REPLY_SCHEMAS[name].parse(reply);
  return reply as Reply;
}
const errorOf = async (name: string, body: object) =>
  (await cluster.request(`admin.n1.${name}`, body)).error;

async function command(namespace: string, name: string, data: object) {
  const reply = await cluster.request(`cmd.${namespace}.${name}`, {
    commandId: randomUUID(),
    data,
  });
  expect(reply.error).toBeUndefined();
}

const completed = ({ targets }: TrimReply | EraseReply) =>
  eventually('every node has complied', async () => {
    const reply = await admin<RetentionCheckReply>('retention.check', { targets });
    if (!reply.done) throw new Error(JSON.stringify(reply));
    return true;
  });

const rowsIn = (items: readonly { historyRows: number | null }[]) =>
  items.reduce((sum, { historyRows }) => sum + (historyRows ?? NaN), 0);
const changes = async (namespace: string) => {
  const sql = `SELECT record_id FROM change WHERE namespace = '${namespace}' AND type <> 'HistoryBegins'`;
  return (await cluster.rows('n1', sql)).map((row) => row['record_id']);
};

/** Repeats a dry run until it has the expected result, because a search can reach its time limit. */
const previews = (body: object, expected: Record<string, unknown>) =>
  eventually(`the erasure of ${JSON.stringify(body)} has the expected result`, async () => {
    const reply = await cluster.admin('n1', 'record.erase', { ...body, dryRun: true });
    expect(reply).toMatchObject(expected);
    return true;
  });

async function eraseWithoutHistoryRows(history: boolean) {
  const written = { kind: 'load', about: 'A report', key: ['host'], fields: {}, history };
  await admin('kind.apply', { written });
  const record = { namespace: 'hosts', kind: 'load', id: 'a' };
  const misspelled = { ...record, id: 'z' };
  const rejected = { error: { code: 'NOT_FOUND' } };
  for (const name of ['PutLoad', 'DeleteLoad']) await command('hosts', name, { host: 'a' });
  await previews({ ...record, now: true }, { found: true });
  await previews({ namespace: 'hosts', now: true }, { found: true });
  await previews({ ...record, kind: 'laod' }, rejected);
  for (const unused of [{ ...record, namespace: 'hotss' }, { namespace: 'hotss' }]) {
    await previews(unused, rejected);
    await previews({ ...unused, now: true }, rejected);
  }
  for (const flags of ['--yes --wait', '--yes -o json', '--wait']) {
    // An incomplete search records the erasure, so each attempt needs another record.
    await eventually(`erase ${flags} rejects a misspelled id`, async () => {
      const run = await cluster.metactl(`erase load n${randomUUID()} -n hosts ${flags}`.split(' '));
      expect([run.code, run.out + run.err]).toEqual([4, expect.stringContaining('NOT_FOUND')]);
      return true;
    });
  }
  await completed(await admin<TrimReply>('retention.trim', { before: 'now' }));
  // The results that are kept for retries still have the record, and cannot be searched.
  await previews(record, { found: null });
  expect(await cluster.metactl('erase load a -n hosts --yes --wait'.split(' '))).toMatchObject({
    code: 0,
    out: expect.stringMatching(/Nothing was found, but not all history was searched/),
  });
  await previews(record, { found: false });
  await previews(misspelled, rejected);
  // An erasure that found nothing is no evidence for one that ends the history of other records.
  await previews({ ...record, now: true }, rejected);
}

describe('the operations for retention and erasure', () => {
  it.each([
    ['retention.set', { keepMs: 7_999 }],
    ['retention.set', { keepMs: null, maxEntries: 1 }],
    ['retention.trim', { before: 'yesterday' }],
    ['retention.trim', { before: '2999-01-01T00:00:00Z' }],
    ['retention.check', { targets: [{ partition: 9, horizon: 1 }] }],
    ['record.erase', { namespace: 'prod', kind: 'tenant' }],
    ['record.erase', { namespace: 'prod', kind: 'resource', id: 'one-part' }],
  ])('reject %s with %j', async (name, body) => {
    expect((await errorOf(name, body))?.code).toBe('INVALID_ARGUMENT');
  });

  it('erase a namespace only when no partition has a record of it', async () => {
    const tenants = ['a', 'b', 'c', 'd', 'e', 'f'];
    for (const tenantId of tenants) await command('shop', 'PlaceTenant', { tenantId, cell: 'x' });
    for (const tenantId of tenants.slice(1)) await command('shop', 'EvictTenant', { tenantId });
    const shop = { namespace: 'shop' };
    expect((await errorOf('record.erase', shop))?.details).toEqual({
      rule: 'erased-is-deleted',
      count: 1,
    });
    await command('shop', 'EvictTenant', { tenantId: 'a' });
    await cluster.settled();
    const shown = await eventually('a dry run over HTTP', async () => {
      const response = await fetch(`${cluster.httpOf('n2')}/api/v1/admin/_any/record/erase`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ ...shop, dryRun: true }),
      });
      if (!response.ok) throw new Error(await response.text());
      return (await response.json()) as EraseReply;
    });
    expect(rowsIn(shown.items)).toBe(12);
    expect(await changes('shop')).toHaveLength(12);
    await completed(await admin<EraseReply>('record.erase', shop));
    expect(await changes('shop')).toEqual([]);
  });

  it.each([
    { namespace: 'shpo', now: true },
    { namespace: 'shop', kind: 'tenant', id: 'z', now: true },
  ])('reject the erasure of %j, which never existed', async (body) => {
    expect((await errorOf('record.erase', body))?.code).toBe('NOT_FOUND');
    const { items } = await admin<RetentionReply>('retention.show');
    expect(items.filter(({ horizon }) => horizon > 0)).toEqual([]);
  });

  it('erase a namespace that only the log shows, and repeat a finished erasure', async () => {
    await completed(await admin<EraseReply>('record.erase', { namespace: 'shop', now: true }));
    await admin('record.erase', { namespace: 'shop', now: true, dryRun: true });
  });

  it('erase records of a kind without history', () => eraseWithoutHistoryRows(false));

  it('erase a record of a removed kind, but not by a misspelled kind', async () => {
    await admin('kind.apply', {
      written: {
        kind: 'memo',
        about: 'A note',
        key: ['name'],
        fields: { body: { type: 'text', optional: true } },
      },
    });
    await command('notes', 'PutMemo', { name: 'first' });
    await command('notes', 'PutMemo', { name: 'second' });
    const blocked = await errorOf('kind.remove', { kind: 'memo' });
    expect(blocked?.details['records']).not.toEqual([]);
    await admin('kind.remove', { kind: 'memo', withRecords: true });
    await cluster.settled();
    const record = { namespace: 'notes', kind: 'memo', id: 'first' };
    expect((await errorOf('record.erase', { ...record, kind: 'mome', now: true }))?.code).toBe(
      'UNKNOWN_KIND',
    );
    const erased = await admin<EraseReply>('record.erase', record);
    expect(erased).toMatchObject({ unknownKind: true, items: [{ historyRows: 2 }] });
    await completed(erased);
    expect(await changes('notes')).toEqual(['second', 'second']);
    const { entries } = await cluster.admin<{ entries: { data: string }[] }>('n1', 'log.entries', {
      partition: 0,
      from: 1,
    });
    const systemLog = entries.map(({ data }) => Buffer.from(data, 'base64').toString()).join();
    expect(systemLog).toContain('in the way');
    expect(systemLog).not.toMatch(/"(first|second)"/);
  });

  it('trim before a time, and no more than a dry run has shown', async () => {
    const [newest] = await cluster.rows('n1', 'SELECT max(changed_at) AS at FROM change');
    const before = new Date(new Date(newest!['at'] as string).getTime() + 1).toISOString();
    await command('prod', 'PlaceTenant', { tenantId: 'early', cell: 'x' });
    await completed(await admin<TrimReply>('retention.trim', { before }));
    await cluster.settled();
    expect(await changes('notes')).toEqual([]);
    expect(await changes('prod')).toEqual(['early']);
    const shown = await admin<TrimReply>('retention.trim', { before: 'now', dryRun: true });
    expect(rowsIn(shown.items)).toBe(1);
    await command('prod', 'PlaceTenant', { tenantId: 'late', cell: 'x' });
    await completed(await admin<TrimReply>('retention.trim', { before: 'now', upTo: shown.items }));
    await cluster.settled();
    expect(await changes('prod')).toEqual(['late']);
  });

  it('move the horizons by the policy, and are audited', async () => {
    const policy = { keepMs: null, maxEntries: 100 };
    expect(await admin('retention.set', policy)).toEqual(policy);
    const write = (_: unknown, at: number) =>
      command('prod', 'PlaceTenant', { tenantId: 'busy', cell: `c${at}` });
    await Promise.all(Array.from({ length: 200 }, write));
    await eventually('a horizon has moved', async () => {
      const { items } = await admin<RetentionReply>('retention.show');
      return items.some(({ horizon, nodes }) => horizon > 100 && nodes.length === 3);
    });
    await eventually('the operations are in the audit', async () => {
      const audit = JSON.stringify(await admin('audit.list'));
      return ['retention.set', 'retention.trim', 'record.erase'].every((name) =>
        new RegExp(name).test(audit),
      );
    });
  });

  it('name a node that cannot be asked', async () => {
    const { pid } = await cluster.admin<{ pid: number }>('n3', 'node.describe');
    process.kill(pid, 'SIGSTOP');
    try {
      const reply = await admin<RetentionCheckReply>('retention.check', { targets: [] });
      expect(reply.done).toBe(false);
      expect(reply.unreachable).toContain('n3');
    } finally {
      process.kill(pid, 'SIGCONT');
    }
  });
});

describe('a running rebuild', () => {
  const unfinishedTables = () =>
    cluster.rows('n1', "SELECT FROM projection_version WHERE state = 'building'");
  /** Saves the wait until the job of a stopped node counts as abandoned. */
  const age = (jobId: unknown) =>
    cluster.rows(
      'n1',
      `UPDATE projection_job SET updated_at = now() - interval '1 minute' WHERE job_id = '${jobId}'`,
    );

  async function startSlowRebuild() {
    await cluster.settled();
    await cluster.admin('n3', 'projection.rebuild', { name: 'tenant', throttle: 1 });
    const [job] = await cluster.rows(
      'n1',
      `SELECT job_id FROM projection_job WHERE projection = 'tenant' AND state = 'running'`,
    );
    expect(await unfinishedTables()).toHaveLength(1);
    return job['job_id'];
  }

  beforeAll(async () => {
    await admin('retention.set', { keepMs: null, maxEntries: null });
    const place = (_: unknown, at: number) =>
      command('prod', 'PlaceTenant', { tenantId: `t${at}`, cell: 'x' });
    await Promise.all(Array.from({ length: 300 }, place));
  });

  it('is reported, and can be cancelled, while its node is down', async () => {
    const jobId = await startSlowRebuild();
    await cluster.kill('n3');
    await eventually('the health check names the job', async () =>
      (await cluster.metactl(['check', 'health'])).out.includes(`job ${jobId} of tenant is stuck`),
    );
    await age(jobId);
    expect(await admin('job.show', { jobId })).toMatchObject({
      remainingMs: null,
      reason: 'the node that ran this job stopped responding',
    });
    expect(await admin('job.cancel', { jobId })).toMatchObject({ state: 'cancelled' });
    expect(await unfinishedTables()).toEqual([]);
    await cluster.start('n3');
  });

  it('fails when its node is removed', async () => {
    const jobId = await startSlowRebuild();
    await eventually('n3 is removed', async () => {
      const error = await errorOf('member.remove', { node: 'n3' });
      if (error && error.code !== 'NOT_FOUND') throw new Error(JSON.stringify(error));
      return true;
    });
    await cluster.node('n3').exited();
    await age(jobId);
    await eventually('the job has failed', async () => {
      expect(await admin('job.show', { jobId })).toMatchObject({ state: 'failed' });
      return (await unfinishedTables()).length === 0;
    });
  });
});

describe('a cluster without a database', () => {
  beforeAll(async () => {
    await cluster.close();
    cluster = await TestCluster.start({ env: SPREAD });
  });

  it('erases records', () => eraseWithoutHistoryRows(true));
});
