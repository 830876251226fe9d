import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Client } from 'pg';
import { PgDatabase } from '@metad/projection';
import { copyRowsStatement } from '../../libs/projection/src/table/statements.js';
import { encodeCopyRow } from '../../libs/projection/src/table/table-shape.js';
import { eventually, patienceMs } from '../fixtures/eventually.js';
import { OwnPglite } from '../fixtures/own-pglite.js';
import { execute } from '../fixtures/test-database.js';

let pglite: OwnPglite;

async function connect(): Promise<Client> {
  const client = new Client({ connectionString: pglite.url });
  client.on('error', () => undefined);
  await client.connect();
  return client;
}

const rowsOfKept = () => execute(pglite.url, 'SELECT n FROM kept');

beforeAll(async () => {
  pglite = await OwnPglite.start({ idleTransactionMs: 3_000 });
  await execute(pglite.url, 'CREATE TABLE kept (n integer)');
});
afterAll(() => pglite.close());

it('keeps the parameterized statements of concurrent clients apart', async () => {
  const clients = await Promise.all(Array.from({ length: 8 }, connect));
  await Promise.all(
    clients.map(async (client, own) => {
      for (let round = 0; round < 10; round += 1) {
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

it('disconnects a client that stays idle in a transaction while others wait', async () => {
  const client = await connect();
  await client.query('BEGIN; INSERT INTO kept VALUES (3)');
  expect(await rowsOfKept()).toEqual([]);
  await expect(client.query('COMMIT')).rejects.toThrow(/connection/i);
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
    applicationName: 'metad test',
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
  expect(await execute(pglite.url, 'SHOW search_path')).toEqual([{ search_path: 'metad,public' }]);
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
    pglite.url,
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
  expect(await execute(pglite.url, `SELECT wait_for('m1.a.1.1', '200 ms')`)).toEqual([
    { wait_for: false },
  ]);
  await execute(pglite.url, 'UPDATE checkpoint SET index = 1');
  for (const { rows } of await Promise.all(waits)) expect(rows).toEqual([{ wait_for: true }]);
  await simple.query('BEGIN');
  await expect(simple.query(`SELECT wait_for('m1.a.1.2', '1 hour')`)).rejects.toThrow(
    'before BEGIN',
  );
  await Promise.all([simple.end(), extended.end()]);
});

it('removes old WAL files', async () => {
  for (let file = 0; file < 10; file += 1) {
    await execute(pglite.url, `SELECT pg_logical_emit_message(true, 'a', 'b'), pg_switch_wal()`);
  }
  await eventually(
    'at most six WAL files remain',
    async () => (await execute(pglite.url, 'SELECT name FROM pg_ls_waldir()')).length <= 6,
  );
});
