import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import type { VerificationReport } from '@metad/projection';
import type { Job, ProjectionJobOptions } from '../../../../src/projection/jobs/job-store.js';
import { eventually } from '../../../fixtures/eventually.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

/** Options for a job that writes one batch and is then throttled for longer than any test. */
const endless: ProjectionJobOptions = { ...fromLog, throttle: 1 };
let database: TestDatabase;
let node: ProjectedNode;

beforeAll(async () => {
  database = await openTestDatabase();
});
afterAll(() => database.close());
beforeEach(async () => {
  node = new ProjectedNode({ url: database.url, held: 500 });
  node.work(1, 3_000);
  await node.settled();
});
afterEach(() => node.dispose());

const tables = async (): Promise<string[]> => {
  const rows = await node.sql<{ tablename: string }>(`SELECT tablename FROM pg_tables
    WHERE schemaname = current_schema() AND tablename LIKE 'resource_v%' ORDER BY 1`);
  return rows.map((row) => row.tablename);
};

/** Runs a rebuild that fails verification because of a row that matches no record. */
async function failed(): Promise<Job> {
  const { jobs } = node.projections;
  const job = await jobs.rebuild('resource', fromLog);
  await jobs.pause(job.jobId);
  await node.sql(`INSERT INTO resource_v${job.version} (namespace, resource_id, tenant_id, node,
    labels, version, created_at, updated_at, index, partition)
    VALUES ('prod', 'ghost', 't1', 'node-1', '{}', 1, now(), now(), 1, 1)`);
  await jobs.resume(job.jobId);
  const ended = await node.finished(job);
  expect(ended).toMatchObject({ state: 'failed', report: { verification: { equal: false } } });
  return ended;
}

describe('jobs of a node', () => {
  it('rebuild a projection and report that both versions are equal', async () => {
    const job = await node.projections.jobs.rebuild('resource', fromLog);
    const done = await node.finished(job);
    expect(done).toMatchObject({ state: 'done', done: 3_000, total: 3_000, reason: null });
    expect(done.report).toMatchObject({ equalsLive: true, activated: true, replaced: 1 });
    expect(node.status('resource')).toMatchObject({ version: 2, state: 'live' });
    expect((await node.projections.jobs.list())[0]).toMatchObject({ jobId: job.jobId });
  });

  it('start one at a time, even when requested concurrently', async () => {
    const { jobs } = node.projections;
    const asked = await Promise.allSettled([
      jobs.rebuild('resource', fromLog),
      jobs.rebuild('resource', fromLog),
      jobs.verify('resource'),
    ]);
    expect(asked.map(({ status }) => status)).toEqual(['fulfilled', 'rejected', 'rejected']);
    expect(await jobs.list()).toHaveLength(1);
    expect(await tables()).toEqual(['resource_v1', 'resource_v2']);
  });

  it('stop in state ready if asked not to activate, and catch up on activation', async () => {
    const job = await node.projections.jobs.rebuild('resource', { ...fromLog, activate: false });
    expect(await node.finished(job)).toMatchObject({ state: 'ready' });
    expect(node.status('resource')).toMatchObject({ version: 1 });
    node.work(2, 500);
    const done = await node.finished(await node.projections.jobs.activate('resource'));
    expect(done).toMatchObject({ state: 'done', report: { equalsLive: true } });
    expect(node.status('resource')).toMatchObject({ version: 2 });
  });

  it('keep the previous version for a rollback, and catch it up before reusing it', async () => {
    await node.finished(await node.projections.jobs.rebuild('resource', fromLog));
    node.work(3, 500);
    const back = await node.finished(await node.projections.jobs.rollback('resource'));
    expect(back).toMatchObject({ state: 'done', report: { equalsLive: true } });
    expect(node.status('resource')).toMatchObject({ version: 1 });
    await node.settled();
    const verified = await node.finished(await node.projections.jobs.verify('resource'));
    const { verification } = verified.report as { verification: VerificationReport };
    expect(verification.equal).toBe(true);
  });

  it('keep one previous version and no more', async () => {
    await node.finished(await node.projections.jobs.rebuild('resource', fromLog));
    await node.finished(await node.projections.jobs.rebuild('resource', fromLog));
    expect(await tables()).toEqual(['resource_v2', 'resource_v3']);
  });

  it('can be paused and resumed', async () => {
    const { jobs } = node.projections;
    const job = await jobs.rebuild('resource', fromLog);
    await jobs.pause(job.jobId);
    // Another job can finish while this one is paused.
    expect(await node.finished(await jobs.rebuild('history', fromLog))).toMatchObject({
      state: 'done',
    });
    expect(await jobs.show(job.jobId)).toMatchObject({ state: 'paused', done: 0 });
    await jobs.resume(job.jobId);
    expect(await node.finished(job)).toMatchObject({ state: 'done' });
  });

  it('leave nothing behind when they are cancelled', async () => {
    const job = await node.projections.jobs.rebuild('resource', endless);
    expect(await tables()).toEqual(['resource_v1', 'resource_v2']);
    expect(await node.projections.jobs.cancel(job.jobId)).toMatchObject({ state: 'cancelled' });
    expect(await tables()).toEqual(['resource_v1']);
    expect(await node.projections.jobs.show(job.jobId)).toMatchObject({ state: 'cancelled' });
  });

  it('continue after the node restarts', async () => {
    const { jobs } = node.projections;
    const job = await jobs.rebuild('resource', { ...fromLog, throttle: 1_000 });
    await eventually('a part is done', async () => (await jobs.show(job.jobId)).done > 0);
    await node.stop();
    const { schema, log } = node;
    node = new ProjectedNode({ url: database.url, held: 500, schema, log });
    await node.settled();
    expect(await node.finished(job)).toMatchObject({ state: 'done', report: { equalsLive: true } });
    expect(node.status('resource')).toMatchObject({ version: 2 });
  });

  it('reject a second job for the same projection, and unknown names', async () => {
    const job = await node.projections.jobs.rebuild('resource', endless);
    await expect(node.projections.jobs.rebuild('resource', fromLog)).rejects.toThrow(
      'already running',
    );
    await expect(node.projections.jobs.rebuild('nothing', fromLog)).rejects.toThrow('nothing');
    await expect(node.projections.jobs.show('nothing')).rejects.toThrow('no job');
    await node.projections.jobs.cancel(job.jobId);
  });

  it('detect a row that was changed manually', async () => {
    await node.sql(`UPDATE resource_v1 SET node = 'x' WHERE resource_id =
      (SELECT min(resource_id) FROM resource_v1)`);
    const done = await node.finished(await node.projections.jobs.verify('resource'));
    const { verification } = done.report as { verification: VerificationReport };
    expect(verification.equal).toBe(false);
    expect(verification.differences).toMatchObject([{ difference: 'changed', columns: ['node'] }]);
  });
});

describe('a verification', () => {
  const verified = async (projection: string): Promise<VerificationReport> => {
    const done = await node.finished(await node.projections.jobs.verify(projection));
    return (done.report as { verification: VerificationReport }).verification;
  };
  /** Returns a SQL condition for the history row at offset `place` in log order. */
  const at = (place: number): string => `(partition, valid_from_index, step) =
    (SELECT partition, valid_from_index, step FROM history_v1 ORDER BY 1, 2, 3
      OFFSET ${place} LIMIT 1)`;

  it('reports altered, missing and unexpected history rows, with the changed columns', async () => {
    const [altered] = await node.sql(`UPDATE history_v1 SET actor = 'nobody', command = 'Nothing'
      WHERE ${at(20)} RETURNING record_id`);
    const [removed] = await node.sql(`DELETE FROM history_v1 WHERE ${at(50)} RETURNING record_id`);
    await node.sql(`INSERT INTO history_v1 SELECT partition, valid_from_index, step, kind,
      namespace, 'acme/ghost', valid_from, type, version FROM history_v1 WHERE ${at(70)}`);
    const { equal, differences } = await verified('history');
    expect(equal).toBe(false);
    expect(
      differences.map(({ difference, key, columns }) => [difference, key[4], columns]),
    ).toEqual(
      expect.arrayContaining([
        ['changed', altered?.['record_id'], ['command', 'actor']],
        ['missing', removed?.['record_id'], undefined],
        ['unexpected', 'acme/ghost', undefined],
      ]),
    );
    expect(differences).toHaveLength(3);
  });

  it('ignores changes from before the snapshot on which a history was rebuilt', async () => {
    node.replayed.snapshotsAt.push(500);
    const { jobs } = node.projections;
    const options = { ...fromLog, source: 'snapshot', compareWithLive: false } as const;
    expect(await node.finished(await jobs.rebuild('history', options))).toMatchObject({
      state: 'done',
      version: 2,
    });
    await node.sql(`UPDATE history_v2 SET actor = 'nobody' WHERE (partition, valid_from_index) =
      (SELECT partition, max(valid_from_index) FROM history_v2 WHERE partition = 1 GROUP BY 1)`);
    const { differences } = await verified('history');
    expect(differences).toMatchObject([{ difference: 'changed', columns: ['actor'] }]);
  });

  it('detects a dropped index, which a rebuild restores', async () => {
    const indexes = (version: number) =>
      node.sql<{ name: string; definition: string }>(`SELECT indexname AS name,
        substring(indexdef FROM 'USING .*') AS definition FROM pg_indexes
        WHERE schemaname = current_schema() AND tablename = 'resource_v${version}' ORDER BY 2`);
    const all = await indexes(1);
    const dropped = all.find(({ definition }) => definition.endsWith('gin (labels)'));
    await node.sql(`DROP INDEX "${dropped?.name}"`);
    const { equal, missingIndexes } = await verified('resource');
    expect([equal, missingIndexes]).toEqual([
      true,
      [`CREATE INDEX ON "resource_v1" ${dropped?.definition}`],
    ]);
    await node.finished(await node.projections.jobs.rebuild('resource', fromLog));
    expect((await verified('resource')).missingIndexes).toEqual([]);
    expect((await indexes(2)).map(({ definition }) => definition)).toEqual(
      all.map(({ definition }) => definition),
    );
  });
});

describe('a rebuild that failed', () => {
  it('leaves its tables for inspection until the next rebuild begins', async () => {
    await failed();
    expect(await tables()).toEqual(['resource_v1', 'resource_v2']);
    await failed();
    expect(await tables()).toEqual(['resource_v1', 'resource_v2']);
    await node.finished(await node.projections.jobs.rebuild('resource', fromLog));
    expect(node.status('resource')).toMatchObject({ version: 2, state: 'live' });
    expect(await tables()).toEqual(['resource_v1', 'resource_v2']);
  });

  it('is cleaned up without touching a version that awaits activation', async () => {
    const { jobs } = node.projections;
    await node.finished(await jobs.rebuild('resource', { ...fromLog, activate: false }));
    await failed();
    await failed();
    expect(await tables()).toEqual(['resource_v1', 'resource_v2', 'resource_v3']);
    expect(await node.finished(await jobs.activate('resource'))).toMatchObject({ version: 2 });
    expect(node.status('resource')).toMatchObject({ version: 2, state: 'live' });
  });

  it('has its tables dropped when it is cancelled, and stays failed', async () => {
    const { jobs } = node.projections;
    const job = await failed();
    expect(await jobs.cancel(job.jobId)).toMatchObject({ state: 'failed' });
    expect(await tables()).toEqual(['resource_v1']);
    expect(await jobs.show(job.jobId)).toMatchObject({ state: 'failed' });
    const next = await jobs.rebuild('resource', { ...fromLog, activate: false });
    await node.finished(next);
    await jobs.cancel(job.jobId);
    expect(await tables()).toEqual(['resource_v1', 'resource_v2']);
    expect(await node.finished(await jobs.activate('resource'))).toMatchObject({ state: 'done' });
    await jobs.cancel(job.jobId);
    expect(node.status('resource')).toMatchObject({ version: 2, state: 'live' });
  });
});

it('a job whose node was lost ends according to the state of its tables', async () => {
  const { jobs } = node.projections;
  const abandon = ({ jobId }: Job, owner: string) =>
    node.sql(`UPDATE projection_job SET state = 'running', node = '${owner}',
      updated_at = now() - interval '1 minute' WHERE job_id = '${jobId}'`);
  const build = async (activate: boolean) =>
    node.finished(await jobs.rebuild('resource', { ...fromLog, activate }));
  const unswitched = await build(false);
  await abandon(unswitched, 'removed');
  expect(await jobs.cancel(unswitched.jobId)).toMatchObject({
    state: expect.stringMatching(/cancelled|failed/),
  });
  expect(await tables()).toEqual(['resource_v1']);

  // An older copy of the database can bring back a job of this node, too.
  for (const owner of ['removed', unswitched.node]) {
    const job = await build(false);
    await abandon(job, owner);
    await jobs.failAbandoned();
    expect(await jobs.show(job.jobId)).toMatchObject({ state: 'failed' });
    expect(await tables()).toEqual(['resource_v1']);
  }

  const switched = await build(true);
  await abandon(switched, 'removed');
  await jobs.failAbandoned();
  expect(await jobs.show(switched.jobId)).toMatchObject({ state: 'done' });
  expect(await tables()).toEqual(['resource_v1', 'resource_v2']);
});
