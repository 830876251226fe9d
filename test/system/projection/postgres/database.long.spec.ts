import { afterAll, afterEach, beforeAll, describe, expect, it } from '@jest/globals';
import { eventually, pause } from '../../../fixtures/eventually.js';
import { OwnPostgres } from '../../../fixtures/own-postgres.js';
import {
  ProjectedNode,
  type ProjectedNodeOptions,
} from '../../../fixtures/projection/projected-node.js';
import { execute } from '../../../fixtures/test-database.js';

// Tests a database that is unreachable or misbehaves. The node must keep applying entries, report
// the cause, and eventually write everything to the tables.

let postgres: OwnPostgres;
let node: ProjectedNode;

beforeAll(async () => {
  postgres = await OwnPostgres.start();
});
afterAll(() => postgres.close());
afterEach(() => node.dispose());

const begin = (options: Partial<ProjectedNodeOptions> = {}): void => {
  node = new ProjectedNode({ url: postgres.url, ...options });
};

const cutConnections = (): Promise<unknown> =>
  execute(
    postgres.url,
    `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
    WHERE application_name LIKE 'metad %'`,
  );

/** Adds a trigger that runs `body` after each insert into history, with the new rows in `added`. */
async function afterEveryInsert(body: string): Promise<() => Promise<unknown>> {
  await node.sql(`CREATE FUNCTION trouble() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN ${body}; RETURN NULL; END $$`);
  await node.sql(`CREATE TRIGGER trouble AFTER INSERT ON history_v1
    REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION trouble()`);
  return () => node.sql('DROP TRIGGER trouble ON history_v1');
}

describe('projections recover when the database', () => {
  it('is down while the node starts', async () => {
    await postgres.stop();
    begin();
    node.work(1, 500);
    await eventually('trouble is told', () => node.troubles.length > 0);
    expect(node.status('resource')).toMatchObject({ state: 'connecting', version: 0 });
    const query = node.query('ListResources', { consistency: 'any' });
    await expect(query).rejects.toMatchObject({ code: 'RESTORING' });
    await postgres.startAgain();
    await node.proven();
  });

  it('is killed repeatedly in the middle of batches', async () => {
    begin();
    await node.settled();
    for (let round = 0; round < 6; round += 1) {
      node.work(round, 1_500);
      await pause(10 * round);
      await postgres.kill();
      node.work(100 + round, 200);
      if (round === 0) await node.becomes('history', { state: 'waiting' });
      await postgres.startAgain();
    }
    await node.proven();
  });

  it('drops connections while rows are written', async () => {
    begin();
    await node.settled();
    for (let round = 0; round < 20; round += 1) {
      node.work(round, 500);
      await pause(5);
      await cutConnections();
    }
    await node.proven();
  });

  it('drops the connection of a verification, which then restarts', async () => {
    begin();
    node.work(1, 300);
    await node.settled();
    const { jobs } = node.projections;
    const job = await jobs.verify('resource');
    let cuts = 0;
    for (; jobs.isBusy('resource'); await pause(5)) {
      if (cuts < 5) await cutConnections();
      cuts += 1;
    }
    expect(cuts).toBeGreaterThan(0);
    expect(await node.finished(job)).toMatchObject({ state: 'done', reason: null });
  });

  it('loses the whole schema', async () => {
    begin({ held: 200 });
    node.work(1, 1_000);
    await node.settled();
    await node.sql(`DROP SCHEMA ${node.schema} CASCADE`);
    node.work(2, 100);
    await eventually('trouble is told', () => node.troubles.length > 0);
    await node.proven();
  });

  it('is older than the log', async () => {
    const tables = ['resource_v1', 'tenant_v1', 'history_v1', 'projection_checkpoint'];
    begin({ held: 200 });
    const { schema, log } = node;
    node.work(1, 1_000);
    await node.settled();
    await node.stop();
    for (const table of tables) await node.sql(`CREATE TABLE dump_${table} AS TABLE ${table}`);
    begin({ schema, log, held: 200 });
    node.work(2, 1_000);
    await node.settled();
    await node.stop();
    for (const table of tables) {
      await node.sql(`TRUNCATE ${table}; INSERT INTO ${table} SELECT * FROM dump_${table}`);
    }
    begin({ schema, log, held: 200 });
    await node.proven();
  });

  it('is so slow that a full batch exceeds the statement timeout', async () => {
    begin();
    await node.settled();
    const mend = await afterEveryInsert(`IF (SELECT count(*) FROM added) > 100 THEN
      RAISE EXCEPTION 'too slow' USING ERRCODE = 'query_canceled'; END IF`);
    node.work(1, 1_000);
    // Smaller batches succeed, although the server is as slow as before.
    await node.settled();
    expect(node.troubles).toContain('57014: too slow');
    await mend();
    await node.proven();
  });

  it('runs out of disk space', async () => {
    begin();
    await node.settled();
    const mend = await afterEveryInsert(
      `RAISE EXCEPTION 'no space left on device' USING ERRCODE = 'disk_full'`,
    );
    node.work(3, 300);
    const { reason } = await node.becomes('history', { state: 'waiting' });
    expect(reason).toMatch(/^53100: .*no space left on device$/);
    await node.becomes('resource', { state: 'live', lagEntries: 0 });
    await mend();
    await node.proven();
  });

  it('reaches its connection limit', async () => {
    // Connection limits do not apply to a superuser, so use an ordinary role.
    await execute(postgres.url, `CREATE ROLE plain LOGIN PASSWORD 'plain'`);
    await execute(postgres.url, 'GRANT CREATE ON DATABASE metad TO plain');
    const url = Object.assign(new URL(postgres.url), { username: 'plain', password: 'plain' });
    begin({ url: url.href });
    await node.settled();
    await execute(postgres.url, 'ALTER ROLE plain CONNECTION LIMIT 0');
    await cutConnections();
    node.work(2, 300);
    await eventually('the reason is told', () =>
      node.status('resource')?.reason?.includes('53300'),
    );
    const query = node.query('ListResources', { consistency: 'any' });
    await expect(query).rejects.toMatchObject({ code: 'RESTORING' });
    await execute(postgres.url, 'ALTER ROLE plain CONNECTION LIMIT -1');
    await node.proven();
  });
});
