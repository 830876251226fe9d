import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { PgDatabase } from '@metad/projection';
import { AuditChainVerifier } from '@metad/diagnosis/audit/audit-chain-verifier.js';
import { AuditHeadFile } from '../../../src/audit/audit-head-file.js';
import { SqlAuditStore } from '../../../src/audit/sql-audit-store.js';
import {
  act,
  actionsOf,
  ALL,
  describeAuditStore,
  event,
  faultsIn,
  SOUND,
} from '../../contract/audit-store.suite.js';
import { patienceMs } from '../../fixtures/eventually.js';
import { openTestProjections } from '../../fixtures/projection/projection-schema.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

let server: TestDatabase;

beforeAll(async () => {
  server = await openTestDatabase();
});
afterAll(() => server.close());
const folder = mkdtempSync(join(tmpdir(), 'metad-audit-'));
afterAll(() => rmSync(folder, { recursive: true }));

async function begin() {
  const { queries, database, schema } = await openTestProjections(server.url);
  await queries.destroy();
  const owner = `INSERT INTO schema_owner (cluster, incarnation) VALUES ('test', 'abc')`;
  await database.run({ text: owner });
  await database.close();
  const limits = { connectionsMax: 1, statementTimeoutMs: patienceMs };
  const connect = () =>
    new PgDatabase({ url: server.url, schema, applicationName: 'metad test', ...limits });
  const open = (node = 'n1', incarnation: string | null = 'abc', rowsMax = 100) => {
    const file = new AuditHeadFile(join(folder, schema, node), (error) => {
      throw error;
    });
    return new SqlAuditStore(connect(), node, () => incarnation, rowsMax, file);
  };
  const sql = async (...statements: string[]) => {
    const session = connect();
    for (const text of statements) await session.run({ text });
    await session.close();
  };
  return Object.assign(open, { sql });
}

describeAuditStore('table', begin);

it('concurrent writers need no lock on the audit table, even two with the same node name', async () => {
  const open = await begin();
  const [first, second, other] = [open(), open(), open('n2')];
  for (const name of ['a', 'b', 'c']) {
    for (const store of [first, second, other]) {
      // A writer that conflicts with the other one rereads the end of the hash chain on retry.
      await store.append([event(name)]).catch(() => store.append([event(name)]));
    }
  }
  const rows = await first.list(ALL);
  expect(rows.map(({ place }) => place)).toEqual([6, 5, 4, 3, 2, 1]);
  expect(faultsIn(rows)).toEqual(SOUND);
  expect((await other.list(ALL)).map(({ place }) => place)).toEqual([3, 2, 1]);
  for (const store of [first, second, other]) await store.close();
});

it('an audit table keeps the row limit plus at most 10% for each kind of entry', async () => {
  const store = (await begin())();
  await store.append(Array.from({ length: 50 }, (_, at) => act(`act ${at}`)));
  for (let round = 0; round < 20; round += 1) {
    await store.append(Array.from({ length: 50 }, (_, at) => event(`${round}-${at}`)));
  }
  expect(await store.list({ ...ALL, kind: 'administration' })).toHaveLength(50);
  const commands = await store.list({ ...ALL, kind: 'command' });
  expect(commands.length).toBeLessThanOrEqual(110);
  expect(actionsOf(commands.slice(0, 2))).toEqual(['audit.trim', '19-49']);
  await store.close();
});

it.each(['other', null])('a node of incarnation %s writes nothing to the table', async (own) => {
  const store = (await begin())('n1', own);
  await expect(store.append([event('a')])).rejects.toThrow('not known to belong to this cluster');
  expect(await store.list(ALL)).toEqual([]);
  await store.close();
});

it('an audit table returns timestamps with the exact millisecond that was hashed', async () => {
  const store = (await begin())('n1', 'abc', 1_000);
  const times = Array.from({ length: 1_000 }, (_, ms) => 1_764_000_000_000 + ms);
  await store.append(times.map((at) => event('a', { at })));
  expect((await store.list(ALL)).map(({ at }) => at).reverse()).toEqual(times);
  await store.close();
});

async function verify(store: SqlAuditStore, known?: Map<number, string>) {
  const verifier = new AuditChainVerifier('n1', 'command', known);
  for (const row of await store.list(ALL)) verifier.take(row);
  return verifier.end();
}

it.each([false, true])('rows lost with an older copy are a gap (restart: %s)', async (restarts) => {
  const open = await begin();
  let store = open();
  const rows = await store.append(['a', 'b', 'c', 'd'].map((name) => event(name)));
  await open.sql(
    'ALTER TABLE audit RENAME TO newer',
    'CREATE TABLE audit (LIKE newer INCLUDING ALL)',
    'INSERT INTO audit OVERRIDING SYSTEM VALUE SELECT * FROM newer WHERE place <= 2',
    `SELECT setval(pg_get_serial_sequence('audit', 'id'), 2)`,
  );
  if (restarts) {
    await store.close();
    store = open();
  }
  await store.append([event('e')]);
  expect(await verify(store)).toMatchObject({ fault: null, place: 6, gaps: [{ from: 3, to: 4 }] });
  const known = new Map([[4, rows[3]?.hash ?? '']]);
  expect((await verify(store, known)).fault).toBe('the known row at place 4 was lost in a gap');
  await open.sql(`UPDATE audit SET actor = 'other' WHERE place = 6`);
  expect((await verify(store, known)).fault).toContain('(place 6) was changed');
  await open.sql('DELETE FROM audit WHERE place = 2');
  expect((await verify(store)).fault).toMatch(/^1 row.s. removed/);
  await store.close();
});

it('newest rows lost by deletion are a fault, even after a restart', async () => {
  const open = await begin();
  const [first, second] = [open(), open()];
  await first.append([event('a'), event('b')]);
  await first.close();
  await open.sql('DELETE FROM audit WHERE place = 2');
  expect((await verify(second)).fault).toMatch(/^1 row.s. removed/);
  await second.close();
});
