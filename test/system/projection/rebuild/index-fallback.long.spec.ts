import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from '@jest/globals';
import { describeWith } from '../../../fixtures/needs.js';
import { missingPgBouncer, PgBouncer } from '../../../fixtures/projection/pg-bouncer.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

describeWith(missingPgBouncer(), 'a rebuild that cannot index a full table', () => {
  let postgres: TestDatabase;
  let bouncer: PgBouncer;
  let node: ProjectedNode;

  beforeAll(async () => {
    postgres = await openTestDatabase();
    bouncer = await PgBouncer.before(postgres.url, 'query_timeout = 2');
  });
  afterAll(async () => {
    await bouncer.close();
    await postgres.close();
  });
  beforeEach(async () => {
    node = new ProjectedNode({ url: bouncer.url, server: postgres.url });
    node.work(1, 300);
    await node.settled();
  });
  afterEach(() => node.dispose());

  /**
   * Rebuilds `resource` while PostgreSQL runs `fault` before each CREATE INDEX on the new table, if
   * the table has rows. Returns the messages about restarts of the job.
   */
  async function rebuildWith(fault: string) {
    await node.sql(`
      CREATE SEQUENCE attempt;
      CREATE FUNCTION fault() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
        IF current_query() NOT LIKE '%IDX_resource_v2%' THEN RETURN; END IF;
        IF EXISTS (SELECT FROM resource_v2) THEN ${fault}; END IF;
      END $$;
      CREATE EVENT TRIGGER fault ON ddl_command_start WHEN TAG IN ('CREATE INDEX')
        EXECUTE FUNCTION fault()`);
    const job = await node.projections.jobs.rebuild('resource', fromLog);
    node.work(2, 100);
    expect(await node.finished(job)).toMatchObject({
      state: 'done',
      report: { equalsLive: true, verification: { equal: true, missingIndexes: [] } },
    });
    return node.troubles.filter((trouble) => trouble.includes('starts again'));
  }

  it.each([
    ["the pooler's query timeout", 'PERFORM pg_sleep(3)', /query.timeout/],
    ['a limit on temporary files', `RAISE 'no room' USING ERRCODE = '53400'`, /no room/],
    ['any other error', 'PERFORM 1 / 0', /division by zero/],
  ])('starts again with its indexes after %s', async (_name, fault, cause) => {
    expect(await rebuildWith(fault)).toEqual([expect.stringMatching(cause)]);
  });

  it('keeps its rows after one lost connection', async () => {
    const fault = `PERFORM pg_terminate_backend(pg_backend_pid()) WHERE nextval('attempt') = 1`;
    expect(await rebuildWith(fault)).toEqual([]);
    expect(await node.sql('SELECT FROM attempt WHERE last_value > 1')).toHaveLength(1);
  });
});
