import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import {
  PgDatabase,
  encodeBinaryArray,
  type ColumnValue,
  type PgArrayElementType,
} from '@metad/projection';
import pg from 'pg';
import { patienceMs } from '../../../fixtures/eventually.js';
import { FailingProxy } from '../../../fixtures/projection/failing-proxy.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

let postgres: TestDatabase;
let database: PgDatabase;

beforeAll(async () => {
  postgres = await openTestDatabase();
  const options = {
    schema: 'public',
    connectionsMax: 1,
    statementTimeoutMs: patienceMs,
    connectTimeoutMs: patienceMs,
  };
  database = new PgDatabase({ url: postgres.url, applicationName: 'metad test', ...options });
});
afterAll(async () => {
  await database.close();
  await postgres.close();
});

const cases: readonly (readonly [PgArrayElementType, readonly ColumnValue[]])[] = [
  ['text', ['', 'a"b\\c,{}', null, 'é€😀', 'x'.repeat(100_000), 'NULL']],
  ['integer', [0, -1, null, 2_147_483_647, -2_147_483_648]],
  ['bigint', [0, -1, null, 2 ** 31, 2 ** 32, -(2 ** 32) - 1, Number.MAX_SAFE_INTEGER]],
  ['boolean', [true, null, false]],
  ['text', []],
];

it.each(cases)('a binary array of %s reaches the server unchanged', async (type, cells) => {
  const { rows } = await database.run<{ cell: ColumnValue }>({
    text: `SELECT cell::text AS cell FROM unnest($1::${type}[]) WITH ORDINALITY a(cell, at)
      ORDER BY at`,
    values: [encodeBinaryArray(type, cells)],
  });
  const expected = cells.map((cell) => (cell === null ? null : String(cell)));
  expect(rows.map(({ cell }) => cell)).toEqual(expected);
});

it('a binary array rejects a cell of the wrong type', () => {
  expect(() => encodeBinaryArray('text', [1])).toThrow(
    'cannot encode a number as PostgreSQL type text',
  );
  expect(() => encodeBinaryArray('bigint', [1.5])).toThrow('as PostgreSQL type bigint');
  expect(() => encodeBinaryArray('integer', ['1'])).toThrow('as PostgreSQL type integer');
});

it('a COPY that the server rejects leaves the connection usable', async () => {
  await database.run({ text: 'CREATE TEMP TABLE copied (a integer, b text)' });
  const copy = (lines: string) =>
    database.run({ text: 'COPY copied FROM STDIN', rows: Buffer.from(lines) });
  expect(await copy('1\ta\\tb\n2\t\\N\n')).toEqual({ rows: [], count: 2 });
  await expect(copy('x\ty\n')).rejects.toMatchObject({ code: '22P02' });
  const { rows } = await database.run({ text: 'SELECT * FROM copied ORDER BY a' });
  expect(rows).toEqual([
    { a: 1, b: 'a\tb' },
    { a: 2, b: null },
  ]);
});

it('a prepared statement whose columns have changed is prepared again', async () => {
  await database.run({ text: 'CREATE TABLE shaped (a integer)' });
  await database.run({ text: 'INSERT INTO shaped VALUES (1)' });
  const read = () => database.run({ name: 'read', text: 'SELECT * FROM shaped' });
  expect((await read()).rows).toEqual([{ a: 1 }]);
  await database.run({ text: "ALTER TABLE shaped ADD COLUMN b text DEFAULT 'x'" });
  for (let time = 0; time < 2; time += 1) {
    expect((await read()).rows).toEqual([{ a: 1, b: 'x' }]);
  }
  await database.run({ text: 'ALTER TABLE shaped RENAME COLUMN b TO c' });
  for (let time = 0; time < 2; time += 1) {
    expect((await read()).rows).toEqual([{ a: 1, c: 'x' }]);
  }
  await database.run({ text: 'ALTER TABLE shaped ALTER COLUMN a TYPE text' });
  expect((await read()).rows).toEqual([{ a: '1', c: 'x' }]);
});

it('a prepared statement is described once, even if one of its runs fails', async () => {
  const text = `SELECT 6 / $1::integer AS number, $2::text[] AS list, $3::jsonb AS json,
    $4::timestamptz AS time, $5::bytea AS bytes, $6::text AS nothing`;
  const cells = {
    list: ['a"', 'é'],
    json: { a: 1 },
    time: new Date(5),
    bytes: Buffer.of(0, 255),
    nothing: null,
  };
  const divideBy = (divisor) =>
    database.run({ name: 'divide', text, values: [divisor, ...Object.values(cells)] });
  const describe = jest.spyOn(pg.Connection.prototype, 'describe');
  expect(await divideBy(2)).toEqual({ rows: [{ number: 3, ...cells }], count: 1 });
  await expect(divideBy(0)).rejects.toMatchObject({ code: '22012' });
  expect(await divideBy(3)).toEqual({ rows: [{ number: 2, ...cells }], count: 1 });
  expect(describe).toHaveBeenCalledTimes(1);
  describe.mockRestore();
});

it('a prepared statement without a result reports the number of rows that it changed', async () => {
  await database.run({ text: 'CREATE TEMP TABLE counted (a integer)' });
  const text = 'INSERT INTO counted SELECT generate_series(1, $1::integer)';
  for (const count of [1, 12, 0]) {
    expect(await database.run({ name: 'count', text, values: [count] })).toEqual({
      rows: [],
      count,
    });
  }
});

it('an unresponsive connection is dropped, and the next query gets a new one', async () => {
  const proxy = await FailingProxy.before(postgres.url);
  const own = new PgDatabase({
    url: proxy.url,
    schema: 'public',
    connectionsMax: 1,
    applicationName: 'metad test',
    statementTimeoutMs: 1_000,
    connectTimeoutMs: patienceMs,
  });
  const question = { name: 'one', text: 'SELECT 1 AS one' };
  await own.run(question);
  proxy.silence();
  await expect(own.run(question)).rejects.toThrow('timeout');
  expect(await own.run(question)).toMatchObject({ rows: [{ one: 1 }] });
  await own.close();
  await proxy.close();
});
