import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { runMetactl } from '../fixtures/cli/metactl.js';
import { eventually } from '../fixtures/eventually.js';
import { NamedNodes } from '../fixtures/secured/named-nodes.js';
import { openTestDatabase, type TestDatabase } from '../fixtures/test-database.js';

let nodes: NamedNodes;
let database: TestDatabase;

async function launch(): Promise<void> {
  const env = { METAD_PARTITIONS: '1', METAD_SNAPSHOT_ENTRIES: '100', METAD_ARCHIVE: '1s' };
  nodes.launch('n1', ['n1'], { ...env, DATABASE_URL: database.url });
  await nodes.ready('n1');
}

async function metactl(line: string): Promise<string> {
  const env = { METAD_SUBJECT_PREFIX: nodes.broker.prefix };
  const { code, out, err } = await runMetactl(nodes.broker.url, line.split(' '), env);
  expect(`exit ${code}: ${out}${err}`).toMatch(/^exit 0/);
  return out;
}

/** Waits until the node has connected to the database and has projected the first tenant. */
async function readHistory(): Promise<string> {
  let history = '';
  await eventually('the history table has the first event', async () => {
    history = await metactl('history tenant t0 -n prod -o json');
    return history.includes('TenantPlaced');
  });
  return history;
}

/** Returns the rows of a reply without its position, which advances with every election. */
function itemsOf(json: string): unknown {
  const reply = JSON.parse(json) as { items?: unknown };
  return reply.items ?? reply;
}

beforeAll(async () => {
  database = await openTestDatabase();
  nodes = await NamedNodes.open('archive-expiry');
  await launch();
});
afterAll(async () => {
  await nodes.close();
  await database.close();
});

describe('a node whose archive has a retention period', () => {
  it('rebuilds its tables after archived entries have expired, and loses no SQL history', async () => {
    // The log is compacted only after a snapshot and only as far as the tables have read it, so the
    // test keeps writing until that has happened.
    let tenants = 0;
    await eventually('the first 20 entries have expired', async () => {
      const place = () =>
        nodes.client.command('PlaceTenant', { tenantId: `t${tenants++}`, cell: 'c' });
      await Promise.all(Array.from({ length: 25 }, place));
      const { items } = await nodes.admin('n1', 'partition.describe', { partition: 1 });
      const { entries } = await nodes.admin('n1', 'log.entries', { partition: 1, from: 20 });
      const isCompacted = (items as { firstIndex: number }[])[0]!.firstIndex > 20;
      return isCompacted && (entries as unknown[]).length === 0;
    });
    const history = await readHistory();

    await nodes.stop('n1');
    await launch();
    await readHistory();
    for (const name of ['tenant', 'history']) await metactl(`projection rebuild ${name}`);
    expect(itemsOf(await readHistory())).toEqual(itemsOf(history));
    for (const name of ['tenant', 'history']) await metactl(`projection verify ${name}`);
  });
});
