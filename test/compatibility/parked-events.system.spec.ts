import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { DataSource } from 'typeorm';
import { ParkedEvents } from '../../libs/client/src/read-model/parking/parked-events.js';
import {
  findParked,
  fromStoredRow,
  toStoredRow,
} from '../../libs/client/src/read-model/parking/parked-namespaces.js';
import { openTestDatabase, type TestDatabase } from '../fixtures/test-database.js';
import { readGoldenJson } from './released-files.js';

// Parked events may be the only copy that a read model has, so later releases must apply them.

const time = '2027-01-01T00:00:00.000Z';
const record = (id: string) => ({ kind: 'disk', namespace: 'acme', id, data: { note: 'ü\0' } });
const change = (id: string, index: number, after: object | null) => ({
  event: 'change',
  type: after ? 'DiskChanged' : 'DiskDeleted',
  data: { name: id },
  kind: 'disk',
  namespace: 'acme',
  id,
  record: after,
  position: `m1.aa.1.${index}`,
  previous: `m1.aa.1.${index - 1}`,
  time,
  commandId: null,
  actor: null,
});
const messages = [
  { event: 'snapshot', record: record('a') },
  change('a', 7, record('a')),
  change('b', 7, record('b')),
  change('b', 8, null),
];
const failure = { key: 'k', message: 'the handler failed', time, position: 'm1.aa.1.7' };
const parked = { namespace: 'acme', events: 4, failure, failures: 1, slowMs: 0, retryAt: 1_000 };
const feed = { checkpoint: 'm1.aa.1.9', parked: [parked] };

let database: TestDatabase;
let source: DataSource;

beforeAll(async () => {
  database = await openTestDatabase();
  source = await new DataSource({ type: 'postgres', url: database.url }).initialize();
});
afterAll(async () => {
  await source?.destroy();
  await database?.close();
});

async function store() {
  const events = new ParkedEvents('written');
  await events.add(source.manager, messages);
  const [{ columns }] = await source.query(
    `SELECT string_agg(attname || ' ' || format_type(atttypid, atttypmod), ', ' ORDER BY attnum) AS columns
      FROM pg_attribute WHERE attrelid = '${events.table}'::regclass AND attnum > 0`,
  );
  const rows = await source.query(`SELECT * FROM ${events.table} ORDER BY entry, ordinal`);
  return { table: 'metad_parked', columns, rows, feed: toStoredRow(feed) };
}

it('continues with the parked events that level 11 has stored', async () => {
  const golden = await readGoldenJson('parked-events', 11, store);
  const table = `stored.${golden.table}`;
  await source.query(`CREATE SCHEMA stored; CREATE TABLE ${table} (${golden.columns})`);
  await source.query(
    `INSERT INTO ${table} SELECT * FROM json_populate_recordset(NULL::${table}, $1)`,
    [JSON.stringify(golden.rows)],
  );

  const row = fromStoredRow(golden.feed);
  expect(row).toMatchObject({ checkpoint: feed.checkpoint });
  expect(findParked(row, 'acme')).toMatchObject(parked);

  const events = new ParkedEvents('stored');
  const later = change('a', 10, null);
  await events.add(source.manager, [later]);
  expect(await events.take(source.manager, 'acme', 2)).toEqual(messages.slice(0, 3));
  const erasure = { namespace: 'acme', kind: 'disk', id: 'b' };
  expect(await events.erase(source.manager, erasure)).toEqual({ count: 1, deletion: messages[3] });
  expect(await events.take(source.manager, 'acme', 10)).toEqual([later]);
});
