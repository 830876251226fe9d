import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from '@jest/globals';
import { Client } from 'pg';
import { eventually } from '../../../fixtures/eventually.js';
import { ProjectedNode } from '../../../fixtures/projection/projected-node.js';
import { openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

// Another session locks or drops one table. The other tables must still be written and listed.

let postgres: TestDatabase;
let node: ProjectedNode;

beforeAll(async () => {
  postgres = await openTestDatabase();
});
afterAll(() => postgres.close());
beforeEach(async () => {
  node = new ProjectedNode({ url: postgres.url });
  node.work(1, 300);
  await node.settled();
});
afterEach(() => node.dispose());

const fresh = { consistency: 'linearizable' } as const;

async function expectOthersServe(): Promise<void> {
  await eventually('the others have everything', async () => {
    const others = node.projections.list().filter(({ name }) => name !== 'resource');
    return others.every(({ state, lagEntries }) => state === 'live' && lagEntries === 0);
  });
  await node.queryOnce('ListTenants', fresh);
}

describe('a table that another session', () => {
  it.each(['ACCESS EXCLUSIVE', 'SHARE'])(
    'locks in %s mode blocks only its own projection, until the lock is released',
    async (mode) => {
      const other = new Client({ connectionString: postgres.url });
      await other.connect();
      await other.query(`BEGIN; LOCK TABLE ${node.schema}.resource_v1 IN ${mode} MODE`);
      node.work(2, 300);
      const { reason } = await node.becomes('resource', { state: 'waiting' });
      expect(reason).toContain('55P03');
      await expect(node.queryOnce('ListResources')).rejects.toMatchObject({
        code: 'RESTORING',
        message: expect.stringContaining('55P03'),
      });
      node.work(3, 300);
      await expectOthersServe();
      await other.query('ROLLBACK');
      await other.end();
      await node.proven();
      expect(node.status('resource')).toMatchObject({ version: 1 });
    },
  );

  it('locks while nothing is written fails only the lists of that table', async () => {
    const other = new Client({ connectionString: postgres.url });
    await other.connect();
    await other.query(`BEGIN; LOCK TABLE ${node.schema}.resource_v1`);
    const asked = Array.from({ length: 20 }, () => node.queryOnce('ListResources'));
    const refused = await Promise.allSettled([...asked]);
    expect(new Set(refused.map(({ status }) => status))).toEqual(new Set(['rejected']));
    await expectOthersServe();
    const repeated = node.query('ListResources', fresh);
    await other.end();
    expect((await repeated).items).not.toHaveLength(0);
  });

  it.each([true, false])('drops is rebuilt (with concurrent writes: %s)', async (isWritten) => {
    await node.sql('DROP TABLE resource_v1 CASCADE');
    if (isWritten) node.work(2, 300);
    const listed = node.query('ListResources', { consistency: 'any' });
    await expect(listed).rejects.toMatchObject({ code: 'RESTORING' });
    await expectOthersServe();
    await node.becomes('resource', { version: 2, state: 'live' });
    await node.proven();
  });
});
