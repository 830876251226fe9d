import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import type { AppliedEntry } from '@metad/eventsourcing';
import { asPartitionId } from '@metad/foundation';
import { queryCatalogOf, type DelegatingListQuery } from '@metad/kinds/queries';
import { KnownKinds } from '../../../src/consensus/state/known-kinds.js';
import { buildPageStatement } from '../../../src/query/page-reader.js';
import { assigned, released } from '../../fixtures/projection/applied-log.js';
import { ProjectedNode } from '../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../fixtures/test-database.js';

const one = asPartitionId(1);
const record = { kind: 'resource', id: 'acme/db' };
let database: TestDatabase;
let node: ProjectedNode;
/** Entries 1 to 3 and 6 to 7 move `acme/db`. Entries 4 and 5 create and delete `acme/gone`. */
let entries: AppliedEntry[];

const timeOf = (index: number, offsetMs = 0) =>
  new Date((entries[index - 1]?.time ?? 0) + offsetMs).toISOString();

/** Publishes a horizon without removing a row, which is the first step of a trim. */
const publishHorizon = (index: number) =>
  node.sql(`UPDATE projection_checkpoint SET horizon_index = ${index}, trimmed_index = ${index},
    horizon_time = ${entries[index - 1]?.time ?? 0} WHERE projection = 'history' AND partition = 1`);

beforeAll(async () => {
  database = await openTestDatabase();
  node = new ProjectedNode({ url: database.url, partitions: 1 });
  const move = (to: string) => assigned('acme', 'db', to);
  const gone = [assigned('acme', 'gone', 'a'), released('acme', 'gone')];
  const edits = [move('a'), move('b'), move('c'), ...gone, move('d'), move('e')];
  entries = edits.map((edit) => node.log.append(one, edit));
  node.catchUp();
  await node.settled();
});
afterAll(async () => {
  await node.dispose();
  await database.close();
});

describe('history behind a horizon', () => {
  it('rejects every question about an earlier time or position', async () => {
    await publishHorizon(5);
    const early = timeOf(5, -1);
    for (const [name, params] of [
      ['GetAsOf', { ...record, at: early }],
      ['GetAsOf', { ...record, at: 'm1.abc.1.4' }],
      ['GetAsOf', { ...record, id: 'acme/never', at: early }],
      ['GetHistory', { ...record, from: early }],
      ['GetHistory', { ...record, to: early }],
      ['ChangedSince', { since: early }],
    ] as const) {
      await expect(node.query(name, { params })).rejects.toMatchObject({
        code: 'POSITION_COMPACTED',
        details: { partition: 1, available: 'm1.abc.1.5', horizon: { index: 5, at: timeOf(5) } },
      });
    }
  });

  it('answers from the horizon on', async () => {
    await publishHorizon(5);
    for (const at of [timeOf(5), 'm1.abc.1.5']) {
      const { item } = await node.query('GetAsOf', { params: { ...record, at } });
      expect(item).toMatchObject({ data: { node: 'c' } });
    }
    const { items } = await node.query('ChangedSince', { params: { since: timeOf(5) } });
    expect(items).toMatchObject([
      { before: { data: { node: 'c' } }, now: { data: { node: 'e' } } },
    ]);
  });

  it('lists a record from its HistoryBegins row while older rows still exist', async () => {
    await publishHorizon(5);
    const { items = [] } = await node.query('GetHistory', { params: record });
    expect(items).toMatchObject([{ type: 'HistoryBegins', index: 3 }, { index: 6 }, { index: 7 }]);
    expect(items[0]?.['data']).toEqual({});
    expect(items[0]).not.toHaveProperty('commandId');
    const gone = await node.query('GetHistory', { params: { ...record, id: 'acme/gone' } });
    expect(gone.items).toEqual([]);
  });

  it('finds the rows of a record through the index', async () => {
    const found = queryCatalogOf(new KnownKinds().now).find('GetHistory');
    const query = (found as DelegatingListQuery).choose(record as never, 'prod');
    const { text, values } = buildPageStatement(
      query,
      { namespace: 'prod', params: record },
      null,
      10,
    );
    const select = text.replace(
      /\$(\d)/g,
      (_, at: string) => `'${values[Number(at) - 1] as string}'`,
    );
    const plan = JSON.stringify(await node.sql(`EXPLAIN ${select}`, '-c enable_seqscan=off'));
    expect(plan).toMatch(/Index Cond: [^"]*record_id = 'acme\/db'/);
  });

  it('rejects the next page only if a trim has passed the previous page', async () => {
    const page = (cursor?: string) =>
      node.query('GetHistory', { params: record, limit: 1, ...(cursor && { cursor }) });
    await publishHorizon(0);
    const beforeTrim = await page();
    await publishHorizon(3);
    await expect(page(beforeTrim.cursor)).rejects.toMatchObject({ code: 'POSITION_COMPACTED' });
    const second = await page((await page()).cursor);
    expect(second.items).toMatchObject([{ index: 6 }]);
    await publishHorizon(5);
    expect((await page(second.cursor)).items).toMatchObject([{ index: 7 }]);
  });

  it('raises an error in the SQL functions, which stay inlined', async () => {
    await publishHorizon(5);
    for (const call of ['resource_as_of(', 'tenant_as_of(', `record_as_of('resource', `]) {
      const early = node.sql(`SELECT * FROM ${call}'${timeOf(5, -1)}')`);
      await expect(early).rejects.toThrow('POSITION_COMPACTED');
    }
    const select = `SELECT node FROM resource_as_of('${timeOf(5)}') WHERE namespace = 'prod'`;
    expect(await node.sql(select)).toEqual([{ node: 'c' }]);
    const plan = JSON.stringify(await node.sql(`EXPLAIN ${select}`, '-c enable_seqscan=off'));
    expect(plan).toMatch(/One-Time Filter: require_history.*Index Cond: .*namespace/);
  });

  it('adds the check to the function of an earlier release without a rebuild', async () => {
    await publishHorizon(5);
    await node.stop();
    await node.sql(`CREATE OR REPLACE FUNCTION record_as_of(kind text, at timestamptz)
      RETURNS SETOF change LANGUAGE sql AS 'SELECT * FROM change'`);
    node = new ProjectedNode({ url: database.url, schema: node.schema, log: node.log });
    await node.settled();
    expect(node.status('history')).toMatchObject({ version: 1 });
    const early = node.sql(`SELECT * FROM resource_as_of('${timeOf(1)}')`);
    await expect(early).rejects.toThrow('POSITION_COMPACTED');
  });
});
