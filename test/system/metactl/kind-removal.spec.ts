import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../fixtures/eventually.js';
import { execute } from '../../fixtures/test-database.js';

let cluster: TestCluster;

const metactl = (line: string) => cluster.metactl(line.split(' '));
const sql = (text: string) => execute(cluster.database.url, text);

async function declare(kind: string) {
  const fields = { tons: { type: 'integer' } };
  const written = { kind, about: 'A test', key: ['name'], fields, indexes: ['tons'] };
  expect(await cluster.admin('_any', 'kind.apply', { written })).toMatchObject({
    outcome: 'created',
  });
  await cluster.settled();
}

beforeAll(async () => {
  cluster = await TestCluster.start({ database: true });
});
afterAll(() => cluster.close());

it('removes an empty kind without a question if nothing depends on it', async () => {
  await declare('barn');
  expect(await metactl('kind remove barn')).toMatchObject({
    code: 0,
    out: 'barn removed\n',
    err: '',
  });
});

it("names the user's objects that the removal would drop, and needs --yes", async () => {
  await declare('grain-silo');
  const [{ schema }] = await sql(
    `SELECT schemaname AS schema FROM pg_views WHERE viewname = 'grain_silo'`,
  );
  await sql(`CREATE SCHEMA reports;
    CREATE MATERIALIZED VIEW reports.totals AS SELECT sum(tons) FROM ${schema}.grain_silo;
    CREATE INDEX ON reports.totals (sum);
    CREATE VIEW reports.summary AS SELECT * FROM reports.totals;
    CREATE VIEW reports.past AS SELECT * FROM ${schema}.grain_silo_as_of(now());
    CREATE TABLE reports.copies (id int, silo ${schema}.grain_silo);
    CREATE VIEW reports.unrelated AS SELECT * FROM ${schema}.tenant`);
  const listRelations = async () =>
    (
      await sql(
        `SELECT relname FROM pg_class WHERE relnamespace = 'reports'::regnamespace AND relkind <> 'i' ORDER BY 1`,
      )
    ).map(({ relname }) => relname);

  const { code, err } = await metactl('kind remove grain-silo');
  expect([code, err]).toEqual([1, expect.stringContaining('Pass --yes')]);
  expect(err).toContain(
    'your SQL objects: materialized view reports.totals, table column reports.copies.silo, view reports.past, view reports.summary.',
  );
  expect(await listRelations()).toHaveLength(5);

  expect(await metactl('kind remove grain-silo --yes')).toMatchObject({ code: 0 });
  await eventually('the objects are dropped', async () => (await listRelations()).length < 5);
  expect(await listRelations()).toEqual(['copies', 'unrelated']);
});
