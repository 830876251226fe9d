import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

let database: TestDatabase;
let node: ProjectedNode;

beforeAll(async () => {
  database = await openTestDatabase();
});
afterAll(() => database.close());
beforeEach(async () => {
  node = new ProjectedNode({ url: database.url });
  node.work(1, 1_800);
  await node.settled();
});
afterEach(() => node.dispose());

const rebuild = async (name: string, options = fromLog) =>
  node.finished(await node.projections.jobs.rebuild(name, options));
const verify = async (name: string) => node.finished(await node.projections.jobs.verify(name));
const change = async (sql: string) => (await node.sql(`${sql} RETURNING 1`)).length;
const insertResource = (id: string, partition: number) =>
  change(`INSERT INTO resource_v1 (namespace, resource_id, tenant_id, node, labels, version,
    created_at, updated_at, index, partition)
    VALUES ('prod', '${id}', 't1', 'node-1', '{}', 1, now(), now(), 1, ${partition})`);

describe('the report of a rebuild', () => {
  it('counts the rows that were changed, deleted or inserted with SQL', async () => {
    const deleted = await change(`DELETE FROM resource_v1 WHERE partition = 2`);
    const changed = await change(`UPDATE resource_v1 SET node = 'wrong'`);
    const inserted = (await insertResource('ghost', 1)) + (await insertResource('stray', 99));
    expect(deleted).toBeGreaterThan(0);
    // More rows differ than a verification lists.
    expect(changed).toBeGreaterThan(100);
    expect((await rebuild('resource')).report).toMatchObject({
      equalsLive: false,
      differingRows: deleted + changed + inserted,
    });
    expect((await rebuild('resource')).report).toMatchObject({
      equalsLive: true,
      differingRows: 0,
    });
  });

  it('counts changed and deleted history rows', async () => {
    const deleted = await change(`DELETE FROM history_v1 WHERE valid_from_index < 10`);
    const changed = await change(`UPDATE history_v1 SET actor = 'nobody' WHERE partition = 1`);
    expect((await rebuild('history')).report).toMatchObject({
      equalsLive: false,
      differingRows: deleted + changed,
      lostHistoryRows: 0,
    });
  });
});

describe('a rebuild that would lose history rows', () => {
  it('does not switch if its source is the log', async () => {
    const added = await change(`INSERT INTO history_v1 SELECT partition, valid_from_index, step,
      kind, namespace, 'acme/ghost', valid_from, type, version FROM history_v1
      WHERE valid_from_index < 5`);
    expect(await rebuild('history')).toMatchObject({
      state: 'failed',
      reason: expect.stringMatching(`would lose ${added} history rows.*--source snapshot`),
      report: { lostHistoryRows: added, activated: false },
    });
    expect(node.status('history')).toMatchObject({ version: 1, state: 'live' });
  });

  it('switches if its source is a snapshot, and a rebuild from the log restores them', async () => {
    node.replayed.snapshotsAt.push(200);
    const older = await node.sql(`SELECT FROM history_v1 WHERE valid_from_index <= 200`);
    expect(older.length).toBeGreaterThan(0);
    expect(await rebuild('history', { ...fromLog, source: 'snapshot' })).toMatchObject({
      state: 'done',
      report: { lostHistoryRows: older.length, activated: true, equalsLive: false },
    });
    expect(await rebuild('history')).toMatchObject({
      state: 'done',
      report: { lostHistoryRows: 0 },
    });
  });
});

describe('the verification status', () => {
  const status = async () =>
    (await node.projections.jobs.verifications()).find(({ name }) => name === 'resource');

  it('keeps a failure and the last success across a restart, until a rebuild', async () => {
    expect(await status()).toEqual({ name: 'resource', failure: null, verifiedAt: null });
    await verify('resource');
    const passed = await status();
    expect(passed).toMatchObject({ failure: null, verifiedAt: expect.any(String) });
    await insertResource('stray', 99);
    const { jobId } = await verify('resource');
    await node.stop();
    node = new ProjectedNode({ url: database.url, schema: node.schema, log: node.log });
    await node.settled();
    const failed = { ...passed, failure: { jobId, node: 'n1', reason: 'rows differ' } };
    expect(await status()).toEqual(failed);
    await rebuild('resource', { ...fromLog, activate: false });
    expect(await status()).toEqual(failed);
    await node.finished(await node.projections.jobs.activate('resource'));
    expect(await status()).toMatchObject({ failure: null });
    expect((await status())?.verifiedAt).not.toBe(passed?.verifiedAt);
  });

  it('does not credit new tables with the verification of those that they have replaced', async () => {
    await verify('resource');
    const { jobId } = await rebuild('resource', fromLog);
    // The report of a rebuild that replaces lost tables has no verification.
    await node.sql(`UPDATE projection_job SET report = '{}' WHERE job_id = '${jobId}'`);
    expect(await status()).toMatchObject({ failure: null, verifiedAt: null });
  });
});
