import { randomUUID } from 'node:crypto';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, pause } from '../../fixtures/eventually.js';

const records = 40;
let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, database: true, env: SPREAD });
});
afterAll(() => cluster.close());

async function apply(fields, more = {}) {
  const written = { kind: 'disk', about: 'Disks', key: ['name'], fields, ...more };
  expect(await cluster.admin('_any', 'kind.apply', { written })).not.toHaveProperty('error');
  await eventually('the change has finished', async () => {
    const { state } = await cluster.admin('n1', 'kind.show', { kind: 'disk' });
    return state === 'ready';
  });
}

it('three nodes keep their shared table readable through expand, roll back, expand and contract', async () => {
  const gb = { type: 'integer' };
  await apply({ gb });
  for (let at = 0; at < records; at += 1) {
    const data = { name: `d-${at}`, gb: 2 };
    await cluster.request('cmd.prod.PutDisk', { commandId: randomUUID(), data });
  }
  await cluster.settled();
  await cluster.rows('n1', 'CREATE VIEW report AS SELECT name, gb FROM disk');

  let isOver = false;
  const read = async () => {
    while (!isOver) {
      // With this consistency, an election cannot fail the list.
      const { items, error } = await cluster.requestOnce('query.prod.ListDisks', {
        consistency: 'any',
      });
      expect(error ?? items).toHaveLength(records);
      expect(await cluster.rows('n1', 'SELECT * FROM report')).toHaveLength(records);
      await pause(10);
    }
  };
  const change = async () => {
    await apply({
      gb: { ...gb, from: 'self.size / 1024' },
      size: { type: 'integer', from: 'self.gb * 1024' },
    });
    await apply({ gb }, { dropped: ['size'] });
    await apply({
      gb: { ...gb, from: 'int(self.size)' },
      size: { type: 'text', from: 'string(self.gb)' },
    });
    const contracted = { fields: { size: { type: 'text' } }, dropped: ['gb'] };
    const written = { kind: 'disk', about: 'Disks', key: ['name'], ...contracted };
    const { error } = await cluster.admin('_any', 'kind.apply', { written });
    expect(error.message).toContain('would leave the column disk.gb null in these views');
    await cluster.rows(
      'n1',
      'CREATE OR REPLACE VIEW report AS SELECT name, 0::bigint AS gb FROM disk',
    );
    await apply(contracted.fields, { dropped: ['gb'] });
  };
  await Promise.all([read(), change().finally(() => (isOver = true))]);

  await cluster.settled();
  const rows = await cluster.rows('n1', 'SELECT DISTINCT gb, size FROM disk');
  expect(rows).toEqual([{ gb: null, size: '2' }]);
  expect(cluster.logs()).not.toContain('the live tables have no column');
});
