import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { PgDatabase } from '@metad/projection';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { describeWith } from '../../../fixtures/needs.js';
import { missingPgBouncer, PgBouncer } from '../../../fixtures/projection/pg-bouncer.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { schemaName } from '../../../fixtures/projection/projection-schema.js';
import { execute, openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// The nodes log in with one role and act as another, which owns the schema.

let postgres: TestDatabase;
const ends: (() => Promise<unknown>)[] = [];

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(() => postgres.close());
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

/** Creates a schema with an owner of the same name. `login` adds a role and returns its URL. */
async function createOwner(ownerOptions = '') {
  const schema = schemaName();
  const createRole = async (name: string, options: string) => {
    await execute(postgres.url, `CREATE ROLE ${name} ${options}`);
    ends.push(() => execute(postgres.url, `DROP OWNED BY ${name} CASCADE; DROP ROLE ${name}`));
  };
  await createRole(schema, ownerOptions);
  await execute(postgres.url, `CREATE SCHEMA ${schema} AUTHORIZATION ${schema}`);
  const login = async (name: string, options = '') => {
    const username = `${schema}_${name}`;
    await createRole(username, `LOGIN PASSWORD 'secret' ${options}`);
    await execute(
      postgres.url,
      `GRANT ${schema} TO ${username}; ALTER ROLE ${username} SET role = ${schema}`,
    );
    return Object.assign(new URL(postgres.url), { username, password: 'secret' }).href;
  };
  return { schema, login };
}

/** Leaves a transaction of n1 open with a lock, and expects n2 to end it and get the lock. */
async function takeOver(schema: string, frozenUrl: string, takerUrl = frozenUrl) {
  const limits = { connectionsMax: 1, statementTimeoutMs: patienceMs, applicationName: 'test' };
  const frozen = new PgDatabase({ ...limits, schema, url: frozenUrl, owner: 'n1' });
  const taker = new PgDatabase({ ...limits, schema, url: takerUrl, owner: 'n2' });
  let thaw: (() => void) | undefined;
  await taker.run({ text: 'CREATE TABLE progress ()' });
  const transaction = frozen.transaction(async (session) => {
    await session.run({ text: 'LOCK TABLE progress' });
    await new Promise<void>((resolve) => (thaw = resolve));
  });
  ends.push(async () => {
    thaw?.();
    await Promise.allSettled([transaction, frozen.close(), taker.close()]);
  });
  await eventually('the lock', () => thaw);
  expect(await taker.terminateTransactionsOf('n1', 'progress', 0)).toBe(1);
  const { rows } = await taker.run({ text: 'SELECT current_user, count(*)::int FROM progress' });
  expect(rows).toEqual([{ current_user: schema, count: 0 }]);
}

describe('the transaction of a frozen writer', () => {
  it.each(['INHERIT', 'NOINHERIT', 'SUPERUSER'])(
    'is ended by a node with the same login role, which has %s',
    async (options) => {
      const { schema, login } = await createOwner();
      await takeOver(schema, await login('node', options));
    },
  );

  it.each([
    ['login role', '', 'IN ROLE pg_signal_backend'],
    ['current role', 'IN ROLE pg_signal_backend', 'NOINHERIT'],
  ])('is ended by another login role if its %s may signal', async (_name, ofOwner, ofLogin) => {
    const { schema, login } = await createOwner(ofOwner);
    await takeOver(schema, await login('n1'), await login('n2', ofLogin));
  });

  it('is ended by PostgreSQL soon, in case no other node may do it', async () => {
    const node = new ProjectedNode({ url: postgres.url });
    ends.push(() => node.dispose());
    await node.settled();
    await node.sql(`ALTER TABLE resource_v1
      ADD idle text DEFAULT current_setting('idle_in_transaction_session_timeout')`);
    node.work(1, 20);
    await node.settled();
    expect(await node.sql('SELECT DISTINCT idle FROM resource_v1')).toEqual([{ idle: '10s' }]);
  });
});

describeWith(missingPgBouncer(), 'behind PgBouncer', () => {
  it('a node ends the transaction of a frozen writer', async () => {
    const { schema, login } = await createOwner();
    const bouncer = await PgBouncer.before(await login('node'));
    ends.push(() => bouncer.close());
    await takeOver(schema, bouncer.url);
  });
});

it('cancelling a rebuild interrupts the creation of an index', async () => {
  const { schema, login } = await createOwner();
  const node = new ProjectedNode({ url: await login('node'), server: postgres.url, schema });
  ends.push(() => node.dispose());
  node.work(1, 20);
  await node.settled();
  await node.sql(`CREATE SEQUENCE interrupted; GRANT ALL ON interrupted TO PUBLIC;
    CREATE FUNCTION stall() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
      IF current_query() LIKE '%IDX_resource_v2%' THEN PERFORM pg_sleep(${patienceMs / 4_000}); END IF;
    EXCEPTION WHEN query_canceled THEN PERFORM nextval('interrupted'); RAISE;
    END $$;
    CREATE EVENT TRIGGER stall ON ddl_command_start WHEN TAG IN ('CREATE INDEX')
      EXECUTE FUNCTION stall()`);
  const { jobId } = await node.projections.jobs.rebuild('resource', fromLog);
  const stalled = `SELECT FROM pg_stat_activity
    WHERE datname = current_database() AND wait_event = 'PgSleep'`;
  await eventually('the index is being created', async () => (await node.sql(stalled)).length > 0);
  expect(await node.projections.jobs.cancel(jobId)).toMatchObject({ state: 'cancelled' });
  expect(await node.sql('SELECT is_called FROM interrupted')).toEqual([{ is_called: true }]);
});
