import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Client } from 'pg';
import { PgDatabase } from '@metad/projection';
import { copyRowsStatement } from '../../../libs/projection/src/table/statements.js';
import { encodeCopyRow } from '../../../libs/projection/src/table/table-shape.js';
import { eventually, patienceMs } from '../../fixtures/eventually.js';
import { OwnPglite } from '../../fixtures/own-pglite.js';
import { execute } from '../../fixtures/test-database.js';

let pglite: OwnPglite;

/** The URL of a user without a time limit, whom an overloaded machine cannot cause to fail. */
let url: string;

const connect = () => connectAs('metad maintenance');

async function connectAs(application_name: string): Promise<Client> {
  const client = new Client({ connectionString: pglite.url, application_name });
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

const asNode = (text: string) => execute(`${pglite.url}?application_name=metad%20queries`, text);
const rowsOfKept = () => asNode('SELECT n FROM kept');

beforeAll(async () => {
  pglite = await OwnPglite.start({ userTransactionMs: 300 });
  url = `${pglite.url}?application_name=metad%20maintenance`;
  await execute(url, 'CREATE TABLE kept (n integer)');
});
afterAll(() => pglite.close());

it('keeps the parameterized statements of concurrent clients apart', async () => {
  const clients = await Promise.all(Array.from({ length: 8 }, connect));
  await Promise.all(
    clients.map(async (client, own) => {
      for (let round = 0; round < 3; round += 1) {
        const { rows } = await client.query(`SELECT ${own} AS own, $1::int AS round`, [round]);
        expect(rows).toEqual([{ own, round }]);
      }
      await client.end();
    }),
  );
});

it('rolls back the transaction of a client that dies, and serves those that waited', async () => {
  const client = await connect();
  await client.query('BEGIN; INSERT INTO kept VALUES (1)');
  const waiting = rowsOfKept();
  client.connection.stream.destroy();
  expect(await waiting).toEqual([]);
});

it.each([
  ['succeeded', 'INSERT INTO kept VALUES (2)', 'commandComplete'],
  ['failed', 'INSERT INTO kept SELECT 1 / n FROM generate_series(0, 1) n', 'errorMessage'],
])(
  'recovers from a client that dies before the Sync of a statement that %s',
  async (_, text, event) => {
    const { connection } = await connect();
    connection.removeAllListeners(event);
    connection.parse({ name: '', text, types: [] }, true);
    connection.bind({}, true);
    connection.execute({}, true);
    connection.flush();
    await once(connection, event);
    connection.stream.destroy();
    expect(await rowsOfKept()).toEqual([]);
  },
);

it.each([
  ['half a message', 'Q\0\0\0\x40COMMIT'],
  ['an unknown message', '?\0\0\0\x04'],
  ['a negative length', 'Q\xff\xff\xff\x00'],
])('rolls back the transaction of a client that ends with %s', async (_, bytes) => {
  const client = await connect();
  await client.query('BEGIN; INSERT INTO kept VALUES (2)');
  client.connection.stream.end(Buffer.from(bytes, 'latin1'));
  expect(await rowsOfKept()).toEqual([]);
});

it.each(['idle', 'busy'])("ends a user's %s transaction when a node waits", async (mode) => {
  const user = await connectAs('metad report');
  const messages: string[] = [];
  user.connection.on('errorMessage', ({ message }) => messages.push(message));
  const ended = new Promise((resolve) => user.once('end', resolve));
  const send = (text: string) => user.query(text).catch(() => null);
  await eventually('the transaction is open', () =>
    send('ROLLBACK; BEGIN; INSERT INTO kept VALUES (3)'),
  );
  const waiting = rowsOfKept();
  while (mode === 'busy' && (await send('SELECT')));
  expect(await waiting).toEqual([]);
  await ended;
  expect(messages.at(-1)).toMatch(/rolled back.* at most 0.3 s/);
});

it.each([
  'SELECT pg_sleep(3600)',
  'WITH RECURSIVE r AS (SELECT 1 UNION ALL SELECT 1 FROM r) SELECT count(*) FROM r',
  'DO $$ BEGIN INSERT INTO kept VALUES (4); LOOP END LOOP; END $$',
])('cancels %s', async (text) => {
  await expect(execute(pglite.url, text)).rejects.toMatchObject({
    code: '57014',
    message: expect.stringContaining('at most 0.3 s'),
  });
  expect(await rowsOfKept()).toEqual([]);
});

it.each([
  ['ALTER SYSTEM SET work_mem = 64', '0A000'],
  ['SET client_encoding = latin1', '0A000'],
  [
    `CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN f(); END'; SELECT f()`,
    '54001',
  ],
])('rejects %s', async (text, code) => {
  await expect(execute(url, text)).rejects.toMatchObject({ code });
  expect(await rowsOfKept()).toEqual([]);
});

it('ignores the timeouts that would end the shared session', async () => {
  const user = await connect();
  await user.query('SET idle_session_timeout = 1; SET transaction_timeout = 1');
  await user.query('BEGIN; SELECT pg_sleep(0.01)');
  await user.query('COMMIT');
  await user.end();
  expect(await rowsOfKept()).toEqual([]);
});

it('keeps advisory locks, channels and temporary types to their connection', async () => {
  const user = await connect();
  const state = {
    name: 'state',
    text: `SELECT ARRAY(SELECT pg_listening_channels()) AS channels, '1'::text AS one,
    ARRAY(SELECT concat_ws(' ', classid, objid, objsubid, mode) FROM pg_locks
      WHERE locktype = 'advisory' ORDER BY 1) AS locks`,
  };
  await user.query(`SELECT pg_advisory_lock(-1), pg_advisory_lock_shared(1, -2);
    LISTEN a; CREATE DOMAIN pg_temp.text AS integer`);
  expect(await asNode(state.text)).toEqual([{ channels: [], one: '1', locks: [] }]);
  const locks = ['1 4294967294 2 ShareLock', '4294967295 4294967295 1 ExclusiveLock'];
  for (const text of ['UNLISTEN *', 'DEALLOCATE ALL', 'SELECT pg_advisory_unlock_all()']) {
    await execute(url, text);
    expect((await user.query(state)).rows).toEqual([{ channels: ['a'], one: 1, locks }]);
  }
  await user.query('DISCARD ALL');
  expect((await user.query(state.text)).rows).toEqual(await asNode(state.text));
  await user.end();
});

it('removes held cursors and prepared statements with their connection', async () => {
  const [a, b] = [await connect(), await connect()];
  await a.query('DECLARE a CURSOR WITH HOLD FOR TABLE kept; PREPARE a AS TABLE kept');
  await b.query('DECLARE b CURSOR WITH HOLD FOR SELECT 1 AS n; PREPARE b AS SELECT 1 AS n');
  await asNode('TRUNCATE kept');
  await a.end();
  const names = 'SELECT name FROM pg_cursors UNION SELECT name FROM pg_prepared_statements';
  await eventually('one name remains', async () => (await asNode(names)).length === 1);
  for (const text of ['FETCH b', 'EXECUTE b'])
    expect((await b.query(text)).rows).toEqual([{ n: 1 }]);
  await b.end();
});

it('keeps the unnamed statement between two requests', async () => {
  const { connection } = await connect();
  for (const event of ['dataRow', 'commandComplete']) connection.removeAllListeners(event);
  connection.parse({ name: '', text: 'SELECT 7', types: [] }, true);
  connection.sync();
  await once(connection, 'readyForQuery');
  await rowsOfKept();
  connection.bind({}, true);
  connection.execute({}, true);
  connection.sync();
  expect(await once(connection, 'dataRow')).toMatchObject([{ fields: ['7'] }]);
  connection.stream.destroy();
});

it('reserves connections for the nodes', async () => {
  const users = await Promise.allSettled(Array.from({ length: 101 }, connect));
  expect(users.find(({ status }) => status === 'rejected')).toMatchObject({
    reason: { code: '53300' },
  });
  expect(await rowsOfKept()).toEqual([]);
  for (const user of users) if (user.status === 'fulfilled') await user.value.end();
});

it('rejects COPY FROM STDIN and keeps running', async () => {
  const client = await connect();
  await expect(client.query('COPY  kept (n) FROM STDIN')).rejects.toMatchObject({ code: '0A000' });
  const prepared = { name: 'copy', text: '/* load */ COPY kept FROM STDIN' };
  await expect(client.query(prepared)).rejects.toMatchObject({ code: '0A000' });
  expect((await client.query('SELECT n FROM kept')).rows).toEqual([]);
  await client.end();
});

it('stores appended rows unchanged, and leaves no setting in the shared session', async () => {
  const database = new PgDatabase({
    url: pglite.url,
    schema: 'public',
    connectionsMax: 1,
    statementTimeoutMs: patienceMs,
    connectTimeoutMs: patienceMs,
    applicationName: 'metad projection',
  });
  await database.run({
    text: 'CREATE TABLE appended (n bigint, t text, j jsonb, b boolean, partition integer)',
  });
  const columns = [
    { name: 'n', type: 'bigint' },
    { name: 't', type: 'text' },
    { name: 'j', type: 'json' },
    { name: 'b', type: 'boolean' },
  ];
  const table = { name: 'appended', shape: { columns, keyColumns: 1, writes: 'append' } };
  const strings = [null, '', 'NULL', '\\N', '\\\\n', 'a\tb\nc\rd\\', '{"é",\u2028😀}'];
  const lines = strings.map(
    (t, n) => `${encodeCopyRow([n, t, JSON.stringify({ t }), n > 0])}\t7\n`,
  );
  await database.run(copyRowsStatement(table as never, lines.join('')));
  const { rows } = await database.run({ text: 'SELECT * FROM appended ORDER BY n' });
  await database.close();
  expect(rows).toEqual(
    strings.map((t, n) => ({ n: String(n), t, j: { t }, b: n > 0, partition: 7 })),
  );
  expect(await execute(url, 'SHOW search_path')).toEqual([{ search_path: 'metad,public' }]);
});

it('keeps settings, roles, temporary tables and named statements to their connection', async () => {
  const [user, other] = [await connect(), await connect()];
  const state = {
    name: 'state',
    text: `SELECT current_user AS role, count(*)::int,
    current_setting('transaction_read_only') AS frozen FROM kept`,
  };
  await user.query(`CREATE TEMP TABLE kept AS SELECT 1 AS n; SET ROLE pg_read_all_data;
    SET search_path = nowhere; SET default_transaction_read_only = on`);
  for (let round = 0; round < 2; round += 1) {
    expect((await user.query(state)).rows).toEqual([
      { role: 'pg_read_all_data', count: 1, frozen: 'on' },
    ]);
    expect((await other.query(state)).rows).toEqual([
      { role: 'postgres', count: 0, frozen: 'off' },
    ]);
  }
  await Promise.all([user.end(), other.end()]);
  expect(await rowsOfKept()).toEqual([]);
});

it('lets other clients write while wait_for waits', async () => {
  const migration = readFileSync('migrations/1790000000001-bookkeeping.ts', 'utf8');
  const definition = /const WAIT_FOR = `([^`]*)`/.exec(migration)?.[1]?.replaceAll('\\\\', '\\');
  await execute(
    url,
    `CREATE TABLE checkpoint AS SELECT 'resource' AS projection,
    'a' AS incarnation, 1 AS partition, 0 AS index; ${definition}`,
  );
  const [simple, extended] = [await connect(), await connect()];
  const waits = [
    simple.query(`SELECT wait_for('m1.a.1.1', '1 hour')`),
    extended.query({
      name: 'wait',
      text: `SELECT wait_for($1, '1 hour', 'resource')`,
      values: ['m1.a.1.1'],
    }),
  ];
  expect(await execute(url, `SELECT wait_for('m1.a.1.1', '200 ms')`)).toEqual([
    { wait_for: false },
  ]);
  await execute(url, 'UPDATE checkpoint SET index = 1');
  for (const { rows } of await Promise.all(waits)) expect(rows).toEqual([{ wait_for: true }]);
  await simple.query('BEGIN');
  await expect(simple.query(`SELECT wait_for('m1.a.1.2', '1 hour')`)).rejects.toThrow(
    'before BEGIN',
  );
  await Promise.all([simple.end(), extended.end()]);
});

it('removes old WAL files, even if a replication slot holds them', async () => {
  await execute(url, `SELECT pg_create_physical_replication_slot('held', true)`);
  for (let file = 0; file < 10; file += 1) {
    await execute(url, `SELECT pg_logical_emit_message(true, 'a', 'b'), pg_switch_wal()`);
  }
  await eventually(
    'at most six WAL files remain',
    async () => (await execute(url, 'SELECT name FROM pg_ls_waldir()')).length <= 6,
  );
});

it('restarts after a FATAL error, and ignores the settings of roles and databases', async () => {
  await execute(
    url,
    `ALTER ROLE postgres NOLOGIN; ALTER ROLE postgres SET work_mem = 64;
    ALTER DATABASE postgres SET work_mem = 64; ALTER DATABASE postgres CONNECTION LIMIT 0`,
  );
  const user = await connect();
  await expect(user.query('SET exit_on_error = on; SELECT 1 / 0')).rejects.toThrow();
  const rows = await eventually('PGlite is back', () => asNode('SHOW work_mem'));
  expect(rows).toEqual([{ work_mem: '4MB' }]);
});
