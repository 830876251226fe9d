import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { describeWith } from '../../../fixtures/needs.js';
import { expectPageOfOneState } from '../../../fixtures/projection/page-of-one-state.js';
import { missingPgBouncer, PgBouncer } from '../../../fixtures/projection/pg-bouncer.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { execute, openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// Behind PgBouncer in transaction mode, each transaction may run on a different server connection,
// which other nodes also use.

describeWith(missingPgBouncer(), 'two nodes behind PgBouncer in transaction mode', () => {
  let postgres: TestDatabase;
  let bouncer: PgBouncer;
  let nodes: ProjectedNode[];

  beforeAll(async () => {
    postgres = await openTestDatabase();
    bouncer = await PgBouncer.before(postgres.url);
    const begin = () => new ProjectedNode({ url: bouncer.url, server: postgres.url });
    nodes = [begin(), begin()];
  });
  afterAll(async () => {
    await Promise.all(nodes.map((node) => node.dispose()));
    await bouncer.close();
    await postgres.close();
  });

  it('each write only to their own schema', async () => {
    for (let round = 0; round < 10; round += 1) {
      nodes.forEach((node, at) => node.work(2 * round + at, 50));
      await Promise.all(nodes.map((node) => node.settled()));
    }
    await Promise.all(nodes.map((node) => node.proven()));
    const tables = await nodes[0]?.sql(
      `SELECT schemaname, count(*)::integer AS n FROM pg_tables
        WHERE schemaname NOT IN ('pg_catalog', 'information_schema') GROUP BY 1 ORDER BY 1`,
    );
    const schemas = nodes.map(({ schema }) => ({ schemaname: schema, n: expect.any(Number) }));
    expect(tables).toEqual(schemas);
  });

  it('each list their own records and rebuild their tables', async () => {
    for (const node of nodes) {
      const job = await node.projections.jobs.rebuild('resource', fromLog);
      expect(await node.finished(job)).toMatchObject({ state: 'done', reason: null });
      const wanted = [...node.log.records.values()].filter(({ kind }) => kind === 'resource');
      const { items } = await node.query('ListResources', { consistency: 'linearizable' });
      expect(items).toHaveLength(wanted.length);
    }
  });

  it('show one state in a page of several statements', () => expectPageOfOneState(nodes[0]));

  it('leave no settings on pooled connections', async () => {
    for (let connection = 0; connection < 8; connection += 1) {
      const [row] = await execute(bouncer.url, 'SHOW search_path');
      expect(row).toEqual({ search_path: '"$user", public' });
    }
  });
});
