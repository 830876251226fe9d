import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Client } from 'pg';
import { asPartitionId } from '@metad/foundation';
import { RangeChecksums } from '@metad/projection';
import { countLostHistoryRows } from '../../../../src/projection/jobs/lost-history.js';
import { OwnPglite } from '../../../fixtures/own-pglite.js';
import { assigned } from '../../../fixtures/projection/applied-log.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { execute, openTestDatabase } from '../../../fixtures/test-database.js';

// A rebuild of the history compares rows only in the ranges whose checksums differ.

const one = asPartitionId(1);

describe.each([
  ['PostgreSQL', openTestDatabase],
  ['PGlite', () => OwnPglite.start()],
])('on %s', (_name, open) => {
  let database;
  beforeAll(async () => {
    database = await open();
  });
  afterAll(() => database.close());

  describe('the checksums of ranges', () => {
    const statements: string[] = [];
    const sql = (text) => execute(database.url, text);
    const session = {
      run: async ({ text, values }) => {
        statements.push(text);
        const literals = values.map((value) => (Array.isArray(value) ? `{${value}}` : value));
        return { rows: await sql(text.replace(/\$(\d)/g, (_, at) => `'${literals[at - 1]}'`)) };
      },
    };
    const columns = ['index', 'actor', 'reason', 'data'].map((name) => ({ name }));
    const rebuilt = {
      cursors: new Map([[one, { index: 50_000 }]]),
      tables: [{ name: 'rebuilt', shape: { columns } }],
    };
    async function findUnequal(checksums, after = 0, to = 50_000) {
      const found = [];
      const span = { partition: one, after, to };
      for await (const part of checksums.findUnequal(session, 'earlier', span, async () => {}))
        found.push([part.after, part.to]);
      return found;
    }

    beforeEach(() =>
      sql(`DROP TABLE IF EXISTS earlier, rebuilt;
        CREATE TABLE rebuilt AS SELECT 1 AS partition, index::bigint, 'a' || index AS actor,
          NULL::text AS reason, '{"a":1}'::json AS data FROM generate_series(100, 50000, 100) index;
        CREATE TABLE earlier AS TABLE rebuilt`),
    );

    it.each([
      ['an altered value', `UPDATE earlier SET data = '{"a":2}' WHERE index = 40000`],
      ['an empty text for null', `UPDATE earlier SET reason = '' WHERE index = 20100`],
      [
        'a value in another column',
        'UPDATE earlier SET reason = actor, actor = NULL WHERE index = 30000',
      ],
      [
        'two rows that exchanged a value',
        `UPDATE earlier SET actor = 'a' || (60100 - index) WHERE index IN (30000, 30100)`,
      ],
      ['a deleted row', 'DELETE FROM earlier WHERE index = 40000'],
      ['a forged row', 'INSERT INTO earlier VALUES (1, 20001)'],
      ['a repeated row', 'INSERT INTO earlier SELECT * FROM earlier WHERE index = 30000'],
    ])('find only the range with %s', async (_what, damage) => {
      await sql(damage);
      expect(await findUnequal(new RangeChecksums(rebuilt))).toEqual([[20_000, 40_000]]);
    });

    it('hash each range once, and know nothing of the rows after the load', async () => {
      const checksums = new RangeChecksums(rebuilt);
      expect(await findUnequal(checksums)).toEqual([]);
      statements.length = 0;
      expect(await findUnequal(checksums, 123, 70_000)).toEqual([
        [50_000, 60_000],
        [60_000, 70_000],
      ]);
      expect(statements).toEqual([]);
    });

    it('divide a range that has many rows', async () => {
      await sql(`UPDATE earlier SET actor = 'x' WHERE index IN (28000, 28100, 40000, 50000)`);
      const checksums = new RangeChecksums(rebuilt, 80);
      const unequal = [
        [20_000, 28_000],
        [28_000, 36_000],
        [36_000, 40_000],
        [48_000, 50_000],
      ];
      expect(await findUnequal(checksums)).toEqual(unequal);
      expect(await findUnequal(checksums, 30_000)).toEqual([[30_000, 36_000], ...unequal.slice(2)]);
    });

    it('know nothing of a table that lacks a column', async () => {
      await sql('ALTER TABLE earlier DROP reason');
      expect(await findUnequal(new RangeChecksums(rebuilt), 19_000, 21_000)).toEqual([
        [19_000, 20_000],
        [20_000, 21_000],
      ]);
    });
  });

  it('counts the lost rows in linear time although the statistics lack them', async () => {
    const client = new Client({ connectionString: database.url });
    await client.connect();
    const key = ['valid_from_index', 'step', 'kind', 'namespace', 'record_id'];
    const fill = (from, to) => `INSERT INTO live SELECT 1, n, 0, 'k', 'ns', n, 'Changed', 1
      FROM generate_series(${from}, ${to}) n`;
    await client.query(`CREATE TEMPORARY TABLE live (partition int, valid_from_index bigint, step int,
        kind text, namespace text, record_id text, type text, version bigint,
        PRIMARY KEY (partition, ${key}));
      CREATE TEMPORARY TABLE built (LIKE live INCLUDING ALL);
      CREATE TEMPORARY TABLE erasure__log (partition int, index bigint, namespace text, kind text, record_key text);
      ${fill(-40_000, 0)}; INSERT INTO built TABLE live; ANALYZE live, built;
      ${fill(1, 300)}; INSERT INTO built SELECT * FROM live WHERE valid_from_index > 2`);
    let comparisons = 0;
    const session = {
      run: async ({ text, values }) => {
        if (text.startsWith('SELECT')) {
          const { rows } = await client.query(`EXPLAIN ANALYZE ${text}`, values);
          for (const [, count] of JSON.stringify(rows).matchAll(/Removed by Join Filter: (\d+)/g))
            comparisons += Number(count);
        }
        return client.query(text, values);
      },
      transaction: async (work) => {
        await client.query('BEGIN');
        return work(session).finally(() => client.query('COMMIT'));
      },
    };
    const shape = { columns: key.map((name) => ({ name })), keyColumns: key.length };
    const lost = await countLostHistoryRows(
      session,
      { name: 'history', tables: [{ name: 'live' }] },
      { tables: [{ name: 'built', shape }], cursors: [{ partition: one, index: 300 }] },
      'log',
      null,
      () => 0,
      { findUnequal: (_session, _table, span) => [span] },
    ).finally(() => client.query('DISCARD TEMPORARY').finally(() => client.end()));
    expect(lost).toBe(2);
    expect(comparisons).toBeLessThan(300);
  });

  describe('a rebuild of the history', () => {
    let node: ProjectedNode;
    beforeEach(async () => {
      node = new ProjectedNode({ url: database.url, partitions: 2 });
      node.work(1, 200);
      await node.settled();
    });
    afterEach(() => node.dispose());

    // PGlite ignores the options of a connection.
    const sql = (text) => node.sql(text.replace(/history_(v\d|_retained)/g, `${node.schema}.$&`));
    const rebuild = async () =>
      node.finished(await node.projections.jobs.rebuild('history', fromLog));
    const FIRST_ROW = '(SELECT min(ctid) FROM history_v1 WHERE partition = 1)';
    const forge = (partition, index) =>
      sql(`INSERT INTO history_v1 SELECT ${partition}, ${index}, step, kind, namespace,
        'acme/ghost', valid_from, type, version FROM history_v1 WHERE ctid = ${FIRST_ROW}`);

    it('counts altered and deleted rows, and forged ones outside the log', async () => {
      await sql(`UPDATE history_v1 SET record = '{}' WHERE ctid = ${FIRST_ROW}`);
      await sql(`DELETE FROM history_v1
        WHERE ctid = (SELECT min(ctid) FROM history_v1 WHERE partition = 2)`);
      for (const place of ['1, 0', '1, 1000000', '0, 5', '3, 5']) await forge(...place.split(','));
      expect((await rebuild()).report).toMatchObject({ equalsLive: false, differingRows: 6 });
    });

    it('refuses to lose a row that the log does not have', async () => {
      await forge(2, 5);
      expect(await rebuild()).toMatchObject({ state: 'failed', report: { lostHistoryRows: 1 } });
    });

    it('retains a row that only the table before the last has', async () => {
      expect((await rebuild()).report).toMatchObject({ equalsLive: true, differingRows: 0 });
      await forge(2, 5);
      expect(await rebuild()).toMatchObject({ state: 'done', report: { equalsLive: true } });
      expect(await sql('SELECT record_id FROM history__retained')).toEqual([
        { record_id: 'acme/ghost' },
      ]);
    });

    it('reads back every character, and tables of many pages', async () => {
      const characters = ['\b', '\f', '\v', '\t', '\n', '\r', '\\', '\\b', '\\\b', '\\N', 'é😀'];
      for (const text of characters) node.log.append(one, assigned('acme', `r${text}`, text));
      node.work(2, 3_000);
      await node.settled();
      expect((await rebuild()).report).toMatchObject({
        verification: { equal: true },
        equalsLive: true,
      });
      const [{ pages }] = await sql(`SELECT pg_relation_size('history_v2') / 8192 AS pages`);
      expect(Number(pages)).toBeGreaterThan(64);
    });
  });
});
