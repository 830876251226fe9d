import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { Client } from 'pg';
import { MIGRATION_LOCK } from '../../../../src/projection/schema/projection-schema.js';
import { generateSchemaSetupScript } from '../../../../src/projection/schema/schema-script.js';
import { eventually } from '../../../fixtures/eventually.js';
import { describeWith } from '../../../fixtures/needs.js';
import { missingPgBouncer, PgBouncer } from '../../../fixtures/projection/pg-bouncer.js';
import { ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { allDefinitions } from '../../../fixtures/projection/projection-schema.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// A migration is due while a backup holds its locks. The node that already runs must keep writing
// and listing.

let postgres: TestDatabase;
let running: ProjectedNode;
let backup: Client;
let closers: (() => Promise<unknown>)[];

async function connect(application_name: string): Promise<Client> {
  const client = new Client({ connectionString: postgres.url, application_name });
  await client.connect();
  closers.push(() => client.end());
  return client;
}

function startUpgradedNode(url = postgres.url): ProjectedNode {
  const { schema, log } = running;
  const node = new ProjectedNode({ url, schema, log, node: 'n2', leaderOf: () => 'n1' });
  closers.push(() => node.stop());
  return node;
}

const isMigrated = async (): Promise<boolean> =>
  (await running.sql(`SELECT WHERE to_regclass('history__horizon') IS NOT NULL`)).length > 0;

async function expectWritesAndLists(): Promise<void> {
  await eventually('the migration waits for a lock', async () => {
    const waiting = await running.sql(`SELECT FROM pg_locks
      WHERE NOT granted AND relation = 'projection_checkpoint'::regclass`);
    return waiting.length > 0;
  });
  running.work(2, 100);
  await running.settled();
  const wanted = [...running.log.records.values()].filter(({ kind }) => kind === 'resource');
  const { items } = await eventually('a list', () =>
    running.query('ListResources', { consistency: 'linearizable' }),
  );
  expect(items).toHaveLength(wanted.length);
  expect(await running.sql('SELECT FROM checkpoint')).not.toHaveLength(0);
  expect(await isMigrated()).toBe(false);
}

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(() => postgres.close());
beforeEach(async () => {
  closers = [];
  running = new ProjectedNode({ url: postgres.url });
  running.work(1, 100);
  await running.settled();
  // The running node needs the columns that the migration adds, so they stay. The migration can
  // still be repeated, because an event trigger drops them when it holds the table's lock.
  await running.sql(`DROP VIEW history__horizon CASCADE;
    DELETE FROM schema_migration WHERE timestamp = 1790000000100;
    CREATE FUNCTION drop_horizon() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
      IF current_query() NOT LIKE '%ADD COLUMN horizon_index%' OR current_setting('test.busy', true) = 'on'
        THEN RETURN; END IF;
      PERFORM set_config('test.busy', 'on', true);
      ALTER TABLE projection_checkpoint DROP horizon_index, DROP horizon_time, DROP trimmed_index;
    END $$;
    CREATE EVENT TRIGGER drop_horizon ON ddl_command_start WHEN TAG IN ('ALTER TABLE')
      EXECUTE FUNCTION drop_horizon()`);
  const [{ tables }] = await running.sql<{ tables: string }>(
    `SELECT string_agg(format('%I.%I', schemaname, tablename), ', ') AS tables
      FROM pg_tables WHERE schemaname = current_schema()`,
  );
  backup = await connect('pg_dump');
  await backup.query(`BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
    LOCK TABLE ${tables} IN ACCESS SHARE MODE`);
});
afterEach(async () => {
  await backup.query('ROLLBACK');
  for (const close of closers.toReversed()) await close();
  await running.dispose();
});

async function expectMigrationAfterBackup(url: string): Promise<void> {
  const upgraded = startUpgradedNode(url);
  await expectWritesAndLists();
  await eventually('the log names the backup', () =>
    upgraded.troubles.some((one) => /waits for a lock.*application pg_dump/.test(one)),
  );
  await backup.query('COMMIT');
  await upgraded.settled();
  expect(await isMigrated()).toBe(true);
}

it('a node migrates the schema after the backup', () => expectMigrationAfterBackup(postgres.url));

describeWith(missingPgBouncer(), 'behind PgBouncer in transaction mode', () => {
  it('a node migrates the schema after the backup', async () => {
    const bouncer = await PgBouncer.before(postgres.url);
    closers.push(() => bouncer.close());
    await expectMigrationAfterBackup(bouncer.url);
  });
});

it.each([
  ['a backup', 'SELECT', 'application pg_dump'],
  ['another migration', `SELECT pg_advisory_xact_lock(${MIGRATION_LOCK})`, 'another migration'],
])('a node that waits for %s says so, and can be stopped', async (_, statement, reason) => {
  await backup.query(statement);
  const upgraded = startUpgradedNode();
  await eventually('the reason', () => upgraded.projections.schema().reason?.includes(reason));
  await upgraded.stop();
  expect(await isMigrated()).toBe(false);
});

it("the owner's script migrates the schema after the backup", async () => {
  const options = { schema: running.schema, role: null, upgrade: true };
  const owner = await connect('psql');
  const notices: unknown[] = [];
  owner.on('notice', ({ message }) => notices.push(message));
  const script = owner.query(await generateSchemaSetupScript(allDefinitions(), options));
  await expectWritesAndLists();
  // A starting node needs the migration lock, so the script must release it between attempts.
  await running.sql(`SELECT pg_advisory_xact_lock(${MIGRATION_LOCK})`);
  await backup.query('COMMIT');
  await script;
  expect(notices).toContainEqual(expect.stringContaining('waits for a lock'));
  expect(await isMigrated()).toBe(true);
});
