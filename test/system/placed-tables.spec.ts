import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { NatsConnection } from '@nats-io/transport-node';
import type { Job } from '../../src/projection/jobs/job-store.js';
import type { ProjectionStatus } from '../../src/projection/projection-status.js';
import { connectTo, openTestBroker, type TestBroker } from '../fixtures/broker/test-broker.js';
import { eventually, pause } from '../fixtures/eventually.js';
import { RunningCluster } from '../fixtures/running-cluster.js';
import { execute, openTestDatabase, type TestDatabase } from '../fixtures/test-database.js';
import { answerMs, retryUntilFinalReply } from '../fixtures/whole-cluster.js';

// Four nodes hold one partition with a replication factor of 3, so one node holds no records.

const NODES = ['n1', 'n2', 'n3', 'n4'];
const memo = { kind: 'memo', about: 'A note', key: ['name'], fields: {} };

let broker: TestBroker;
let database: TestDatabase;
let cluster: RunningCluster;
let nats: NatsConnection;
/** The node without a replica. */
let outsider: string;
let written = 0;

async function request<Reply>(subject: string, body: object = {}): Promise<Reply> {
  const reply = await retryUntilFinalReply(subject, async () => {
    const options = { timeout: answerMs };
    const full = `${broker.prefix}.${subject}`;
    return (await nats.request(full, JSON.stringify(body), options)).json();
  });
  expect(reply.error).toBeUndefined();
  return reply as Reply;
}

const admin = <Reply>(name: string, body: object = {}) =>
  request<Reply>(`admin.${outsider}.${name}`, body);
const command = (name: string, data: object) =>
  request(`cmd.prod.${name}`, { commandId: randomUUID(), data });
const sql = (text: string) => execute(database.url, text, '-c search_path=metad');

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

const allLive = () =>
  eventually('every projection is live and has no lag', async () => {
    const { items } = await admin<{ items: ProjectionStatus[] }>('projection.list');
    const late = items.filter(({ state, lagEntries }) => state !== 'live' || lagEntries > 0);
    if (late.length > 0) throw new Error(JSON.stringify(late));
    return items;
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
    reason: null,
    report: { verification: { equal: true } },
  });
}

beforeAll(async () => {
  [broker, database] = await Promise.all([openTestBroker(), openTestDatabase()]);
  const environment = {
    NATS_URL: broker.url,
    DATABASE_URL: database.url,
    METAD_CLUSTER: broker.cluster,
    METAD_SUBJECT_PREFIX: broker.prefix,
    METAD_SNAPSHOT_ENTRIES: '100',
    METAD_REPLICAS: '3',
  };
  cluster = await RunningCluster.start({ nodes: 4, partitions: 1, environment });
  nats = await connectTo(broker.url);
  const holders = await settledReplicas();
  outsider = NODES.find((node) => !holders.includes(node))!;
  for (let round = 0; round < 12; round += 1) await Promise.all(Array.from({ length: 50 }, write));
  await allLive();
});
afterAll(async () => {
  await nats.close();
  await cluster.stop();
  await database.close();
  await broker.close();
});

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
    await allLive();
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
    await allLive();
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
    await allLive();
    await expectVerified('tenant');
  });
});
