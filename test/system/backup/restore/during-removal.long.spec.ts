import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { SPREAD } from '../../../cluster/process/metad-node.js';
import { eventually, patienceMs } from '../../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../../fixtures/process-under-test.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { execute } from '../../../fixtures/test-database.js';

const main = fileURLToPath(new URL('../../../../dist/src/main.js', import.meta.url));
const pools = ['a', 'b', 'c', 'd', 'e', 'f'];

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await TestCluster.open({ database: true, env: SPREAD });
});
afterAll(() => cluster.close());

const sql = <Row>(text: string) => execute<Row>(cluster.database.url, text, '-c search_path=metad');
const kind = (name: string) => ({
  written: { kind: name, about: name, key: ['name'], fields: {} },
});

async function start(disk: string): Promise<void> {
  const METAD_DATA_DIR = join(cluster.folder, disk);
  cluster.launch('n1', { env: { METAD_DATA_DIR } });
  await cluster.ready('n1');
}

function putPool(name: string): Promise<Record<string, unknown>> {
  const subject = `cmd.prod.PutPool`;
  const body = JSON.stringify({ commandId: randomUUID(), data: { name } });
  return cluster.request(subject, body);
}

describe('a restore to the moment before the removal of a kind deleted its first record', () => {
  it('keeps the kind and its records, and leaves no later kind in SQL', async () => {
    await start('original');
    await cluster.admin('n1', 'kind.apply', kind('pool'));
    for (const name of pools) await putPool(name);
    await cluster.admin('n1', 'kind.remove', { kind: 'pool', withRecords: true });
    await cluster.admin('n1', 'kind.apply', kind('rack'));
    await eventually('the later kind has its view', () => sql('SELECT FROM rack'));
    const deletions = await eventually('the history shows the deletions', async () => {
      const rows = await sql<{ at: Date }>(
        `SELECT changed_at AS at FROM change WHERE kind = 'pool' AND record IS NULL ORDER BY 1`,
      );
      return rows.length === pools.length && rows;
    });
    const backup = join(cluster.folder, 'backup');
    const created = await cluster.metactl(['backup', 'create', backup]);
    expect(created).toMatchObject({ code: 0 });
    await cluster.stop('n1');

    const at = new Date(deletions[0]!.at.getTime() - 1).toISOString();
    const restoring = new ProcessUnderTest(main, ['restore', backup, '--at', at], {
      METAD_NODE: 'n1',
      METAD_MEMBERS: 'n1',
      METAD_CLUSTER: cluster.broker.cluster,
      METAD_DATA_DIR: join(cluster.folder, 'restored'),
    });
    expect(await restoring.exited()).toBe(0);
    await start('restored');

    const written = await putPool('new');
    expect(written).toMatchObject({ position: expect.any(String) });
    await eventually('wait_for accepts the new position', async () => {
      const position = String(written['position']);
      const [row] = await sql<{ held: boolean }>(
        `SELECT wait_for('${position}', ${patienceMs}) AS held`,
      );
      return row?.held === true;
    });
    await eventually('the view has all records', async () => {
      const rows = await sql<{ name: string }>('SELECT name FROM pool ORDER BY 1');
      expect(rows.map(({ name }) => name)).toEqual([...pools, 'new']);
      return true;
    });
    expect(await sql(`SELECT to_regclass('rack') AS rack`)).toEqual([{ rack: null }]);
    await eventually('the deletions of the lost history are retained', async () => {
      const rows = await sql('SELECT FROM history__retained WHERE record IS NULL');
      return rows.length === pools.length;
    });
  });
});
