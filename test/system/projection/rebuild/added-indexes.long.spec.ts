import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { Client } from 'pg';
import { KnownKinds } from '../../../../src/consensus/state/known-kinds.js';
import { eventually } from '../../../fixtures/eventually.js';
import { OwnPostgres } from '../../../fixtures/own-postgres.js';
import { assigned } from '../../../fixtures/projection/applied-log.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { execute } from '../../../fixtures/test-database.js';

const one = asPartitionId(1);
let postgres: OwnPostgres;
let kinds: KnownKinds;
let node: ProjectedNode;

beforeAll(async () => {
  postgres = await OwnPostgres.start();
  await execute(postgres.url, 'CREATE EXTENSION pg_trgm SCHEMA public');
});
afterAll(() => postgres.close());
beforeEach(async () => {
  kinds = new KnownKinds();
  node = new ProjectedNode({ url: postgres.url, kinds });
  node.work(1, 100);
  await node.settled();
});
afterEach(() => node.dispose());

const jobs = () => node.projections.jobs;
const idle = (name) => eventually('the previous job ends', () => !jobs().isBusy(name));
async function run(verb, name = 'resource', options = {}) {
  await idle(name);
  return node.finished(await jobs()[verb](name, { ...fromLog, ...options }));
}
const prepare = () => run('rebuild', 'resource', { activate: false });

async function expectNothingLost(running) {
  const { state, reason, report } = await running;
  expect([state, reason, report.lostIndexes]).toEqual(['done', null, undefined]);
}

/** Returns the indexes of a table, with the table's name removed from their own names. */
const indexesOf = (table) =>
  node.sql(`SELECT replace(relname, '${table}', '') AS name, indisunique AS "isUnique",
      substring(pg_get_indexdef(indexrelid) FROM '${table} (USING .*)$') AS definition,
      obj_description(indexrelid, 'pg_class') AS comment
    FROM pg_index JOIN pg_class c ON c.oid = indexrelid
    WHERE indrelid = '${table}'::regclass AND NOT indisprimary ORDER BY 3, 1`);
const addedTo = async (table) =>
  (await indexesOf(table))
    .map(({ name }) => name)
    .filter((name) => !/^IDX__P?\d$/.test(name))
    .sort();

/** Makes PostgreSQL run `action` before it creates each copy whose statement contains `text`. */
const beforeCopy = (text, action) =>
  node.sql(`CREATE SEQUENCE attempt;
    CREATE FUNCTION fault() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
      IF current_query() LIKE '%IDX_SPARE%${text}%' THEN ${action}; END IF;
    END $$;
    CREATE EVENT TRIGGER fault ON ddl_command_start WHEN TAG IN ('CREATE INDEX')
      EXECUTE FUNCTION fault()`);
const copyIsStalled = () =>
  eventually('the copy is being created', async () => {
    return (await node.sql(`SELECT FROM pg_stat_activity WHERE wait_event = 'PgSleep'`)).length > 0;
  });

describe("an administrator's indexes", () => {
  it('keep their names and definitions through rebuilds and a rollback', async () => {
    await node.sql(`
      CREATE INDEX by_zone ON resource_v1 ((labels ->> 'zone'), lower(node) DESC NULLS LAST);
      COMMENT ON INDEX by_zone IS 'For Ann''s \\ report';
      CREATE INDEX "odd ""name"" ON x USING y; ü" ON resource_v1 (node) INCLUDE (version)
        WITH (fillfactor = 70) WHERE type = 'vm; USING';
      CREATE INDEX ${'n'.repeat(63)} ON resource_v1 USING brin (created_at);
      CREATE INDEX "IDX_resource_99" ON resource_v1 USING hash (node);
      CREATE INDEX similar_id ON resource_v1 USING gin (resource_id public.gin_trgm_ops);
      CREATE INDEX by_case ON resource_v1 ((CASE WHEN type IN ('a', 'b') THEN 1 END),
        node COLLATE "POSIX" text_pattern_ops)`);
    const before = await indexesOf('resource_v1');
    for (const [verb, version] of [
      ['rebuild', 2],
      ['rebuild', 3],
      ['rollback', 2],
      ['rollback', 3],
    ]) {
      await expectNothingLost(run(verb));
      expect(await indexesOf(`resource_v${version}`)).toEqual(before);
    }
    expect(await node.sql(`SELECT FROM pg_stats WHERE tablename = 'by_zone'`)).not.toEqual([]);
    expect(node.troubles).toEqual([]);
    await node.proven();
  });

  it("are kept on the history, whose own indexes have PostgreSQL's default names", async () => {
    await node.sql(`CREATE INDEX by_cell ON history_v1 ((record ->> 'cell'))`);
    const before = await indexesOf('history_v1');
    await expectNothingLost(run('rebuild', 'history'));
    expect(await indexesOf('history_v2')).toEqual(before);
    // This is the state after an upgrade whose declaration of the history lacks one index.
    await node.sql(`CREATE INDEX ON history_v2 (lower(actor));
      UPDATE projection_version SET shape = replace(shape, '["command_id"]', '["command_id"],["lower(actor)"]')
      WHERE projection = 'history' AND state = 'live'`);
    await expectNothingLost(run('rebuild', 'history'));
    expect(await indexesOf('history_v3')).toEqual(before);
  });

  it("do not include metad's own indexes that were recreated or renamed", async () => {
    const before = await indexesOf('resource_v1');
    await node.sql(`DROP INDEX "IDX_resource_v1_1";
      ALTER INDEX "IDX_resource_v1_P1" RENAME TO pairs;
      ALTER TABLE resource_v1 DROP CONSTRAINT "PK_resource_v1"`);
    const { missingIndexes } = (await node.finished(await jobs().verify('resource'))).report
      .verification;
    expect(missingIndexes).toHaveLength(2);
    await node.sql(missingIndexes.join(';'));
    await expectNothingLost(run('rebuild'));
    expect(await indexesOf('resource_v2')).toEqual(before);
  });

  it('follow the live table while the job waits for activation, and in a rollback', async () => {
    await node.sql(`CREATE INDEX dropped ON resource_v1 (version);
      CREATE INDEX kept ON resource_v1 (index)`);
    expect(await prepare()).toMatchObject({ state: 'ready' });
    expect(await addedTo('resource_v2')).toHaveLength(2);
    await node.sql(`DROP INDEX dropped; CREATE INDEX late ON resource_v1 (updated_at);
      CREATE INDEX direct ON resource_v2 (upper(node))`);
    await expectNothingLost(run('activate'));
    expect(await addedTo('resource_v2')).toEqual(['direct', 'kept', 'late']);
    await node.sql('DROP INDEX kept');
    await expectNothingLost(run('rollback'));
    expect(await addedTo('resource_v1')).toEqual(['direct', 'late']);
  });

  it('include one whose CREATE INDEX has not committed when the job is about to switch', async () => {
    const admin = new Client({ connectionString: postgres.url });
    await admin.connect();
    try {
      await admin.query(`BEGIN; CREATE INDEX slow ON ${node.schema}.resource_v1 (version)`);
      const job = await jobs().rebuild('resource', fromLog);
      await eventually('the job waits', async () =>
        (await jobs().show(job.jobId)).reason?.includes('is creating an index on resource_v1'),
      );
      await admin.query('COMMIT');
      await expectNothingLost(node.finished(job));
    } finally {
      await admin.end();
    }
    expect(await addedTo('resource_v2')).toEqual(['slow']);
  });

  it('are copied once by a job that resumes after a restart', async () => {
    await node.sql(
      `CREATE INDEX a ON resource_v1 (version); CREATE INDEX b ON resource_v1 (index)`,
    );
    await beforeCopy('(index)', `PERFORM pg_sleep(3600) WHERE nextval('attempt') = 1`);
    const job = await jobs().rebuild('resource', fromLog);
    await copyIsStalled();
    await node.stop();
    expect(await addedTo('resource_v2')).toHaveLength(1);
    node = new ProjectedNode({ url: postgres.url, schema: node.schema, log: node.log });
    await node.settled();
    await expectNothingLost(node.finished(job));
    expect(await addedTo('resource_v2')).toEqual(['a', 'b']);
  });

  it('stay as they are if the job is cancelled while it copies one', async () => {
    await node.sql('CREATE INDEX a ON resource_v1 (version)');
    await beforeCopy('', 'PERFORM pg_sleep(3600)');
    const { jobId } = await jobs().rebuild('resource', fromLog);
    await copyIsStalled();
    expect(await jobs().cancel(jobId)).toMatchObject({ state: 'cancelled' });
    expect(await addedTo('resource_v1')).toEqual(['a']);
  });
});

describe('a job goes on and reports', () => {
  it('an index that PostgreSQL keeps failing to create, which a rollback still has', async () => {
    await node.sql(
      `CREATE INDEX a ON resource_v1 (version); CREATE INDEX b ON resource_v1 (index)`,
    );
    await beforeCopy('(version)', `RAISE 'no room' USING ERRCODE = '53400'`);
    const statement = 'CREATE INDEX ON "resource_v2" USING btree (version)';
    const cause = '53400: PostgreSQL reports an error: no room';
    const report = { lostIndexes: [{ name: 'a', statement, cause }] };
    expect(await prepare()).toMatchObject({ state: 'ready', report });
    expect(node.troubles).toEqual([expect.stringContaining(statement)]);
    expect(await run('activate')).toMatchObject({ state: 'done', report });
    expect(await addedTo('resource_v2')).toEqual(['b']);
    await expectNothingLost(run('rollback'));
    expect(await addedTo('resource_v1')).toEqual(['a', 'b']);
  });

  it('an invalid index', async () => {
    const failing = 'CREATE INDEX CONCURRENTLY broken ON resource_v1 ((node::integer))';
    await expect(node.sql(failing)).rejects.toThrow('invalid input');
    expect(await run('rebuild')).toMatchObject({
      state: 'done',
      report: { lostIndexes: [{ name: 'broken', cause: expect.stringContaining('not valid') }] },
    });
    expect(await addedTo('resource_v2')).toEqual([]);
  });

  it('the constraints that it leaves out, so that they cannot stop the projection', async () => {
    await node.sql(`CREATE UNIQUE INDEX a ON resource_v1 (resource_id) NULLS NOT DISTINCT;
      ALTER TABLE resource_v1 ADD CONSTRAINT b UNIQUE (resource_id, node),
        ADD CONSTRAINT c EXCLUDE USING hash (resource_id WITH =)`);
    const { state, report } = await run('rebuild');
    expect([state, report.lostIndexes.map(({ name }) => name)]).toEqual(['done', ['a', 'b', 'c']]);
    expect(await addedTo('resource_v2')).toEqual(['a', 'b', 'c']);
    const statements = report.lostIndexes.map(({ statement }) => statement);
    await node.sql(`BEGIN; ${statements.join(';')}; ROLLBACK`);
    node.log.append(one, assigned('x', 'twice', 'n'), assigned('y', 'twice', 'n'));
    node.catchUp();
    await node.proven();
  });

  it('an index whose copy rejects a row before the switch', async () => {
    await node.sql(`CREATE INDEX by_size ON resource_v1 (((labels ->> 'size')::integer));
      CREATE INDEX harmless ON resource_v1 (version)`);
    await prepare();
    node.log.append(one, assigned('x', 'y', 'n', { labels: { size: 'large' } }));
    node.catchUp();
    await node.becomes('resource', { state: 'halted' });
    expect(await run('activate')).toMatchObject({
      state: 'done',
      report: { lostIndexes: [{ name: 'by_size', cause: expect.stringMatching(/^22P02.*large/) }] },
    });
    expect(await addedTo('resource_v2')).toEqual(['harmless']);
    await node.proven();
  });

  it('an index on a column that a kind has lost, but no index that the kind declared', async () => {
    async function declare(fields, indexes) {
      const generation = kinds.now.generation + 1;
      const written = { kind: 'disk', about: 'Disks', key: ['name'], fields, indexes };
      kinds.learn({
        kinds: { generation, applied: [{ kind: 'disk', written, generation, since: 1 }] },
      });
      await node.becomes('disk', { version: generation, state: 'live' });
      await idle('disk');
    }
    const [gb, rack, labels] = [{ type: 'integer' }, { type: 'text' }, { type: 'labels' }];
    await declare({ gb, rack, labels }, ['gb', 'rack', 'labels']);
    await node.sql(`CREATE INDEX by_rack ON disk_v1 (lower(rack));
      CREATE INDEX by_tb ON disk_v1 ((gb / 1024));
      ALTER INDEX "IDX_disk_v1_1" RENAME TO "IDX_0123456789abcdef0123456789"`);
    await declare({ gb, labels }, []);
    expect((await jobs().list())[0]).toMatchObject({
      state: 'done',
      report: {
        lostIndexes: [{ name: 'by_rack', cause: '42703: column "rack" does not exist' }],
      },
    });
    expect(await addedTo('disk_v2')).toEqual(['by_tb']);
  });
});
