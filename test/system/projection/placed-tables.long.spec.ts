import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { Job } from '../../../src/projection/jobs/job-store.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { FREQUENT_SNAPSHOTS, TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { execute } from '../../fixtures/test-database.js';

// Four nodes hold one partition with a replication factor of 3, so one node holds no records.

const NODES = ['n1', 'n2', 'n3', 'n4'];
const memo = { kind: 'memo', about: 'A note', key: ['name'], fields: {} };

let cluster: TestCluster;
/** The node without a replica. */
let outsider: string;
let written = 0;

async function request<Reply>(subject: string, body: object = {}): Promise<Reply> {
  const reply = await cluster.request(subject, body);
  expect(reply.error).toBeUndefined();
  return reply as Reply;
}

const admin = <Reply>(name: string, body: object = {}) =>
  request<Reply>(`admin.${outsider}.${name}`, body);
const command = (name: string, data: object) =>
  request(`cmd.prod.${name}`, { commandId: randomUUID(), data });
const sql = (text: string) => execute(cluster.database.url, text, '-c search_path=metad');

async function write(): Promise<void> {
  written += 1;
  await command('PlaceTenant', { tenantId: `t${written % 500}`, cell: `c${written}` });
}

async function underWrites(work: () => Promise<void>): Promise<void> {
  let isOver = false;
  const writing = async () => {
    while (!isOver) await write().then(() => pause(5));
  };
  await Promise.all([writing(), work().finally(() => (isOver = true))]);
}

/** Waits until no replica moves, and returns the nodes that hold the partition. */
const settledReplicas = () =>
  eventually('the placement has settled', async () => {
    const { settled, items } = await request<{
      settled: boolean;
      items: { partition: number; replicas: string[] }[];
    }>('admin.n1.cluster.replicas');
    return settled && items.find(({ partition }) => partition === 1)?.replicas;
  });

async function runJob(verb: string, body: object): Promise<Job> {
  const { jobId } = await admin<Job>(`projection.${verb}`, body);
  return eventually(`the end of the ${verb}`, async () => {
    const job = await admin<Job>('job.show', { jobId });
    if (job.state === 'running') throw new Error(JSON.stringify(job));
    return job;
  });
}

async function expectEqualRebuild(name: string, source = 'log'): Promise<void> {
  expect(await runJob('rebuild', { name, source })).toMatchObject({
    node: outsider,
    state: 'done',
    report: { verification: { equal: true }, equalsLive: true, differingRows: 0 },
  });
}

async function expectVerified(name: string): Promise<void> {
  expect(await runJob('verify', { name })).toMatchObject({
    state: 'done',
    report: { verification: { equal: true } },
  });
}

beforeAll(async () => {
  const env = { ...FREQUENT_SNAPSHOTS, METAD_REPLICAS: '3' };
  cluster = await TestCluster.start({ nodes: NODES, partitions: 1, database: true, env });
  const holders = await settledReplicas();
  outsider = NODES.find((node) => !holders.includes(node))!;
  for (let round = 0; round < 12; round += 1) await Promise.all(Array.from({ length: 50 }, write));
  await cluster.settled();
});
afterAll(() => cluster.close());

describe('a node without a replica', () => {
  it('rebuilds and verifies the tables under writes', () =>
    underWrites(async () => {
      await expectEqualRebuild('tenant');
      await expectEqualRebuild('tenant', 'snapshot');
      await expectEqualRebuild('history');
      await expectVerified('tenant');
      await expectVerified('history');
    }));

  it('finds and repairs a row that was deleted with SQL', async () => {
    const [{ projection, version }] = (await sql(
      `SELECT projection, version FROM checkpoint WHERE projection LIKE 'tenant%'`,
    )) as [{ projection: string; version: number }];
    await cluster.settled();
    const table = `${projection}_v${version}`;
    await sql(`DELETE FROM ${table} WHERE ctid = (SELECT min(ctid) FROM ${table})`);
    expect(await runJob('verify', { name: 'tenant' })).toMatchObject({
      reason: 'rows differ',
      report: { verification: { differences: [{ partition: 1 }] } },
    });
    expect(await runJob('rebuild', { name: 'tenant' })).toMatchObject({
      state: 'done',
      report: { differingRows: 1 },
    });
  });

  it('shows a new and a changed kind', async () => {
    await admin('kind.apply', { written: memo });
    await command('PutMemo', { name: 'first' });
    const fields = { body: { type: 'text', optional: true } };
    await admin('kind.apply', { written: { ...memo, fields } });
    await command('PutMemo', { name: 'second', body: 'text' });
    await eventually('the table has both records', async () => {
      expect(await sql('SELECT name, body FROM memo ORDER BY name')).toEqual([
        { name: 'first', body: null },
        { name: 'second', body: 'text' },
      ]);
      return true;
    });
    await cluster.settled();
    await cluster.jobsEnded();
    await expectEqualRebuild('memo');
  });

  it('rebuilds the history from the base after a trim', async () => {
    const { targets } = await admin<{ targets: object[] }>('retention.trim', { before: 'now' });
    await eventually('the trim is complete', async () => {
      const reply = await admin<{ done: boolean }>('retention.check', { targets });
      if (!reply.done) throw new Error(JSON.stringify(reply));
      return true;
    });
    await underWrites(() => expectEqualRebuild('history'));
    expect(await sql(`SELECT FROM change WHERE kind = 'memo' AND type <> 'HistoryBegins'`)).toEqual(
      [],
    );
  });

  it('rebuilds and verifies the tables while it gains and loses a replica', async () => {
    await underWrites(async () => {
      for (const factor of ['all', 3]) {
        const rebuilding = expectEqualRebuild('history');
        await Promise.all([admin('cluster.replicas', { factor }), rebuilding]);
        await Promise.all([expectEqualRebuild('tenant'), settledReplicas()]);
        await expectVerified('history');
      }
    });
    await cluster.settled();
    await expectVerified('tenant');
  });
});
