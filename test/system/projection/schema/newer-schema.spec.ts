import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { eventually } from '../../../fixtures/eventually.js';
import { fromLog, ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// During a rolling upgrade, the next release migrates a schema that this release still writes.

let database: TestDatabase;
let node: ProjectedNode;

beforeAll(async () => {
  database = await openTestDatabase();
});
afterAll(() => database.close());
beforeEach(async () => {
  node = new ProjectedNode({ url: database.url });
  node.work(1, 200);
  await node.settled();
});
afterEach(() => node.dispose());

/** Stops the node and starts another one of this release on the same schema. */
async function startAgain(): Promise<ProjectedNode> {
  await node.stop();
  const { log, schema } = node;
  node = new ProjectedNode({ url: database.url, log, schema });
  return node;
}

const migrated = (name: string): string =>
  `INSERT INTO schema_migration (timestamp, name) VALUES (${name.slice(-13)}, '${name}');`;

const ADDED = `
  CREATE TABLE colour (name text PRIMARY KEY);
  ALTER TABLE schema_owner ADD colour text;
  ALTER TABLE schema_node ADD colour text NOT NULL DEFAULT 'red';
  ALTER TABLE projection_pause ADD colour text;
  ALTER TABLE projection_version ADD colour text NOT NULL DEFAULT 'red';
  ALTER TABLE projection_freshness ADD colour text;
  ALTER TABLE projection_checkpoint ADD colour text NOT NULL DEFAULT 'red';
  ALTER TABLE projection_job ADD colour text;
  ALTER TABLE projection_dead_letter ADD colour text;
  ${migrated('Colours1990000000001')}`;

const CHANGED = `
  INSERT INTO schema_needs (migration, program) VALUES ('Shades1990000000002', '9.1.0');
  ${migrated('Shades1990000000002')}`;

describe('a schema that a newer release has migrated', () => {
  it('is still written if the migration only added to it, even after a restart', async () => {
    await node.sql(ADDED);
    node.work(2, 200);
    await node.proven();
    await startAgain();
    node.work(3, 200);
    await node.proven();
    expect(
      await node.finished(await node.projections.jobs.rebuild('resource', fromLog)),
    ).toMatchObject({ state: 'done' });
    await node.projections.pause('resource');
    await node.projections.resume('resource');
    await node.proven();
    expect(node.troubles).toEqual([]);
  });

  it('is not used if it declares that it needs the newer release', async () => {
    await node.sql(ADDED + CHANGED);
    const reason = `schema ${node.schema} needs metad 9.1.0 or newer`;
    const isRefused = (): Promise<boolean> =>
      eventually('the schema is refused', () => {
        const { reason: told = '' } = node.projections.schema();
        return told.includes(reason);
      });
    await isRefused();
    await startAgain();
    await isRefused();
    await expect(node.query('ListResources')).rejects.toMatchObject({ code: 'RESTORING' });
  });
});
