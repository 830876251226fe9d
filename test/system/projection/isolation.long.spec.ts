import { afterAll, afterEach, beforeAll, describe, expect, it, jest } from '@jest/globals';
import { Client } from 'pg';
import { asPartitionId } from '@metad/foundation';
import { ProjectionProcessor } from '@metad/projection';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { eventually, pause } from '../../fixtures/eventually.js';
import { OwnPostgres } from '../../fixtures/own-postgres.js';
import { assigned } from '../../fixtures/projection/applied-log.js';
import { fromLog, ProjectedNode } from '../../fixtures/projection/projected-node.js';
import { allDefinitions } from '../../fixtures/projection/projection-schema.js';

// PostgreSQL rejects the rows of one projection, or returns from an older copy. The other
// projections and the operator's commands must keep working.

const one = asPartitionId(1);
const pool = {
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['pool'],
  fields: { size: { type: 'integer' } },
};

let postgres: OwnPostgres;
let kinds: KnownKinds;
let node: ProjectedNode;

beforeAll(async () => {
  postgres = await OwnPostgres.start();
});
afterAll(() => postgres.close());
afterEach(() => node.dispose());

async function begin(definitions = allDefinitions()) {
  kinds = new KnownKinds();
  node = new ProjectedNode({ url: postgres.url, kinds, definitions });
  node.work(1, 50);
  await node.settled();
}

/** Declares the kind `gpu-pool`, or removes it, and waits for its table to follow. */
async function declare(written: typeof pool | null) {
  const generation = kinds.now.generation + 1;
  const since = kinds.now.find(pool.kind)?.since ?? generation;
  const applied = written ? [{ kind: pool.kind, written, generation, since }] : [];
  kinds.learn({ kinds: { generation, applied } });
  await eventually('the tables follow', () => node.projections.shows(kinds.now, 1_000));
}

function putPool(name: string, size: number) {
  const about = { type: 'GpuPoolChanged', kind: pool.kind, namespace: 'prod' };
  node.log.append(one, { ...about, key: name, value: { pool: name, size } });
  node.catchUp();
}

/** Appends the resource `acme/bad` between other changes, and returns its position. */
function appendBadResource() {
  for (let at = 0; at < 20; at += 1) node.log.append(one, assigned('acme', `r${at}`, 'n1'));
  node.log.append(one, assigned('acme', 'bad', 'poison'));
  const position = `m1.abc.1.${node.log.head(one)}`;
  node.log.append(one, assigned('acme', 'later', 'n1'));
  node.work(2, 100);
  return position;
}

const failureOf = (name: string) => eventually(`${name} fails`, () => node.status(name)?.failure);

async function expectOthersFollow(failed: string) {
  node.work(3, 50);
  for (const { name } of node.projections.list()) {
    if (name !== failed) await node.becomes(name, { state: 'live', lagEntries: 0, failure: null });
  }
}

const raise = (table: string, sqlState: string, when: string, trigger = 'TRIGGER', timing = '') =>
  node.sql(`CREATE FUNCTION reject() RETURNS trigger LANGUAGE plpgsql AS
      $$ BEGIN RAISE EXCEPTION 'not this one' USING ERRCODE = '${sqlState}'; END $$;
    CREATE ${trigger} reject AFTER INSERT OR UPDATE ON ${table} ${timing}
      FOR EACH ROW WHEN (${when}) EXECUTE FUNCTION reject()`);
const isPoison = `NEW.node = 'poison'`;
const forbidPoison = () =>
  node.sql(`ALTER TABLE resource_v1 ADD CONSTRAINT no_poison CHECK (node <> 'poison')`);
const badRecord = { kind: 'resource', namespace: 'prod', id: 'acme/bad' };

describe('a row that PostgreSQL rejects', () => {
  it.each([
    ['54000', 'halted'],
    ['P0001', 'halted'],
    ['42501', 'halted'],
    ['40001', 'waiting'],
    ['08006', 'waiting'],
  ])('with %s stops only its projection, until the cause is removed', async (sqlState, state) => {
    await begin();
    await raise('resource_v1', sqlState, isPoison);
    const position = appendBadResource();
    expect(await failureOf('resource')).toEqual({
      message: expect.stringMatching(/acme\/bad.*not this one/),
      sqlState,
      record: badRecord,
      position,
    });
    await expectOthersFollow('resource');
    expect(node.status('resource')?.state).toBe(state);
    await node.sql('DROP FUNCTION reject CASCADE');
    await node.proven();
    expect(node.status('resource')).toMatchObject({ version: 1, failure: null });
  });

  it('is found in an append-only table', async () => {
    await begin();
    await raise('history_v1', '23514', `NEW.record_id = 'acme/bad'`);
    const position = appendBadResource();
    expect(await failureOf('history')).toMatchObject({ record: badRecord, position });
    await expectOthersFollow('history');
    await node.sql('DROP FUNCTION reject CASCADE');
    await node.proven();
  });

  it('is found if only the commit fails', async () => {
    await begin();
    await raise('resource_v1', '23514', isPoison, 'CONSTRAINT TRIGGER', 'INITIALLY DEFERRED');
    appendBadResource();
    expect(await failureOf('resource')).toMatchObject({ sqlState: '23514', record: badRecord });
    await expectOthersFollow('resource');
  });

  it('lets an operator pause, resume and rebuild the projection', async () => {
    await begin();
    await forbidPoison();
    appendBadResource();
    await failureOf('resource');
    await node.projections.pause('resource');
    expect(node.status('resource')).toMatchObject({ state: 'paused', failure: null });
    expect(await node.projections.resume('resource')).toBe(true);
    expect(await failureOf('resource')).toMatchObject({ record: badRecord });
    const job = await node.projections.jobs.rebuild('resource', fromLog);
    expect(await node.finished(job)).toMatchObject({ state: 'done' });
    await node.proven();
    expect(node.status('resource')).toMatchObject({ version: 2, failure: null });
  });

  it('does not prevent changing or removing its kind', async () => {
    await begin();
    await declare(pool);
    await node.sql('ALTER TABLE gpu_pool_v1 ADD CHECK (size < 10)');
    putPool('a', 10);
    expect(await failureOf('gpu_pool')).toMatchObject({ record: { kind: 'gpu-pool', id: 'a' } });
    const fields = { ...pool.fields, note: { type: 'text', optional: true } };
    await declare({ ...pool, fields });
    await node.becomes('gpu_pool', { state: 'live', version: 2, lagEntries: 0, failure: null });
    await node.sql('ALTER TABLE gpu_pool_v2 ADD CHECK (size < 20)');
    putPool('b', 20);
    await failureOf('gpu_pool');
    await declare(null);
    expect(await node.sql(`SELECT to_regclass('gpu_pool') AS view`)).toEqual([{ view: null }]);
  });
});

describe('a write that fails for all projections', () => {
  it.each([
    ['P0001', 'P0001: not this one'],
    ['53100', '53100: the disk of PostgreSQL is full: not this one'],
  ])('with %s is reported and does not block a pause', async (code, reason) => {
    await begin();
    await raise('projection_checkpoint', code, 'NEW.index > 0');
    node.work(2, 50);
    await node.becomes('resource', { state: 'waiting', reason });
    await node.projections.pause('resource');
    expect(node.status('resource')?.state).toBe('paused');
    expect(await node.projections.resume('resource')).toBe(true);
    await node.sql('DROP FUNCTION reject CASCADE');
    await node.proven();
  });
});

describe('a database that returns from a copy older than a kind and a rebuild', () => {
  it('is reopened although the supervisor is waiting for the processor', async () => {
    await begin();
    await declare(pool);
    putPool('a', 1);
    const job = await node.projections.jobs.rebuild('resource', fromLog);
    expect(await node.finished(job)).toMatchObject({ state: 'done' });
    await node.settled();
    // Failing writes raise the processor's retry delay to its maximum, as an outage does.
    await raise('projection_checkpoint', 'P0001', 'NEW.index > 0');
    node.work(3, 10);
    await pause(3_500);
    // After an outage the processor is still backing off when the supervisor sees the older copy.
    // A lock forces the same order: the supervisor queues the switch to the older table version,
    // and only then does the processor find that the kind's table is gone.
    const other = new Client({ connectionString: postgres.url });
    await other.connect();
    await other.query(`SET search_path = ${node.schema}; BEGIN; LOCK projection_checkpoint`);
    await eventually('the processor waits for the lock', async () => {
      const waiting = await node.sql(
        `SELECT query FROM pg_stat_activity WHERE wait_event_type = 'Lock'`,
      );
      if (waiting.some(({ query }) => String(query).startsWith('SELECT v.projection, v.version')))
        return true;
      // The lock came in the middle of an attempt. Let that attempt fail, and catch the next one.
      if (waiting.length > 0) await other.query('COMMIT; BEGIN; LOCK projection_checkpoint');
      return false;
    });
    const exclusive = jest.spyOn(ProjectionProcessor.prototype, 'exclusive');
    await node.sql(`CREATE OR REPLACE VIEW resource AS SELECT * FROM resource_v1;
      UPDATE projection_version SET state = 'previous' WHERE projection IN ('resource', 'gpu_pool');
      UPDATE projection_version SET state = 'live' WHERE projection = 'resource' AND version = 1`);
    await eventually('the switch is queued', () => exclusive.mock.calls.length > 0);
    exclusive.mockRestore();
    const newer = `projection = 'gpu_pool' OR (projection = 'resource' AND version = 2)`;
    await other.query(`DELETE FROM projection_checkpoint WHERE ${newer};
      DELETE FROM projection_version WHERE ${newer};
      DELETE FROM projection_job;
      DROP FUNCTION reject CASCADE;
      DROP TABLE gpu_pool_v1, resource_v2 CASCADE;
      COMMIT`);
    await other.end();
    putPool('b', 2);
    node.work(2, 50);
    await eventually('the kind is listed', async () => {
      const { items } = await node.query('ListGpuPools', { consistency: 'linearizable' });
      return items?.length === 2;
    });
    await node.proven();
  });
});
