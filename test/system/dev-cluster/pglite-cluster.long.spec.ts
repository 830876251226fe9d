import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from '@jest/globals';
import { Client } from 'pg';
import { MetadClient } from '@metad/client';
import { connectTo } from '../../fixtures/broker/test-broker.js';
import { GuideFolder } from '../../fixtures/cli/guide-folder.js';
import { runMetactl } from '../../fixtures/cli/metactl.js';
import { eventually, patienceMs, pause } from '../../fixtures/eventually.js';
import { describeWith, missingPostgres } from '../../fixtures/needs.js';
import { execute } from '../../fixtures/test-database.js';

// Three nodes on PGlite, over one data folder. The tests run in order.

const folder = new GuideFolder();
const data = join(folder.path, 'data');
const NODES = ['n1', 'n2', 'n3'];
let assigned = 0;

const sql = (text: string) => execute(databaseUrl(), text);

function databaseUrl() {
  const settings = readFileSync(join(data, 'n1.env'), 'utf8');
  return /^DATABASE_URL="(.*)"$/m.exec(settings)?.[1] ?? '';
}

async function metactl(command: string): Promise<string> {
  const { out, err } = await runMetactl(folder.nats, command.split(' '));
  return out + err;
}

/** Assigns one new resource after another until `isDone` returns true. Returns the last position. */
async function assignUntil(isDone: () => boolean) {
  const nats = await connectTo(folder.nats);
  const client = await MetadClient.over(nats, { namespace: 'prod', timeoutMs: patienceMs });
  let reply;
  do {
    const resource = { tenantId: `t-${assigned % 9}`, resourceId: `r-${assigned}`, node: 'a' };
    reply = await client.command('AssignResource', resource);
    assigned += 1;
    // The pause keeps the number of rows small on a slow machine.
    await pause(20);
  } while (!isDone());
  await client.close();
  await nats.close();
  return reply.position;
}

async function expectCompleteTables(): Promise<void> {
  for (const name of ['resource', 'history']) {
    await eventually(`${name} is complete`, async () => {
      expect(await sql(`SELECT count(*)::int FROM metad.${name}`)).toEqual([{ count: assigned }]);
      return true;
    });
    expect(await metactl(`projection verify ${name} --node n1`)).toMatch(/state machine +equal/);
  }
}

/** Starts the launcher again, and checks that the database has every row when it is ready. */
async function restartOn(database: string): Promise<void> {
  await folder.start('--database', database);
  const [row] = await sql('SELECT count(*)::int, version() FROM metad.resource');
  expect(row?.['count']).toBe(assigned);
  expect(String(row?.['version']).includes('PGlite')).toBe(database === 'pglite');
  await assignUntil(() => assigned % 20 === 0);
  await expectCompleteTables();
}

beforeAll(() =>
  folder.start('--spread', '--broker', 'embedded', '--database', 'pglite', '--partitions', '2'),
);
afterAll(() => folder.close());

it('rebuilds projections while commands arrive, and audits the rebuilds', async () => {
  let isRebuilt = false;
  const assigning = assignUntil(() => isRebuilt);
  const reports = [
    await metactl('projection rebuild resource --node n2'),
    await metactl('projection rebuild history --node n2'),
  ];
  isRebuilt = true;
  await assigning;
  for (const report of reports) expect(report).toMatch(/in use +the new version/);
  await expectCompleteTables();
  expect(await metactl('audit list --node n2')).toContain('projection.rebuild');
  expect(await metactl('audit verify --node n2')).toContain('the audit hash chains are intact');
});

it('serves wait_for to a session whose state would break the nodes', async () => {
  const user = new Client({ connectionString: databaseUrl() });
  await user.connect();
  await user.query(`CREATE TEMP TABLE projection_checkpoint ();
    SET ROLE pg_read_all_data; SET default_transaction_read_only = on`);
  const position = await assignUntil(() => true);
  const waited = await user.query('SELECT wait_for($1, $2)', [position, patienceMs]);
  const counted = await user.query('SELECT count(*)::int FROM resource');
  await user.end();
  expect([...waited.rows, ...counted.rows]).toEqual([{ wait_for: true }, { count: assigned }]);
});

it('loses no row when the nodes are killed in the middle of a transaction', async () => {
  // The trigger creates the file `inside` and holds the transaction until the file `go` exists.
  await sql(`CREATE FUNCTION public.hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
      EXECUTE format('COPY (SELECT) TO %L', current_setting('data_directory') || '/inside');
      WHILE (pg_stat_file('go', true)).size IS NULL LOOP PERFORM pg_sleep(0.02); END LOOP;
      RETURN NULL;
    END $$;
    CREATE TRIGGER hold AFTER INSERT ON metad.history_v2 EXECUTE FUNCTION public.hold()`);
  await assignUntil(() => true);
  await eventually('a transaction is open', () => existsSync(join(data, 'pglite/cluster/inside')));
  for (const node of NODES) {
    process.kill(Number(readFileSync(join(data, node, 'pid'), 'utf8')), 'SIGKILL');
    await folder.launcher.says(new RegExp(`${node} \\(process \\d+\\) ended`));
  }
  writeFileSync(join(data, 'pglite/cluster/go'), '');
  await sql('DROP FUNCTION public.hold CASCADE');
  for (const node of NODES) await folder.launcher.says(new RegExp(`${node} is back`));
  await expectCompleteTables();
});

it('ends the nodes when the launcher is killed', async () => {
  folder.launcher.signal('SIGKILL');
  await folder.launcher.exited();
  // The nodes drain by themselves and hold their data directories until then.
  for (const node of NODES) {
    const pid = Number(readFileSync(join(data, node, 'pid'), 'utf8'));
    await eventually(`${node} has ended`, () => !existsSync(`/proc/${pid}`));
  }
});

describeWith(missingPostgres(), 'a data folder that changes its database', () => {
  it('has every row in PostgreSQL, and reports that PGlite is unused', async () => {
    await restartOn('postgres');
    expect(folder.launcher.text).toContain(`${join(data, 'pglite')} is not used`);
    await folder.launcher.stop();
  });
});

it('reopens the killed PGlite with its audit rows, and adds the rows that it missed', async () => {
  await restartOn('pglite');
  const other = join(data, 'postgres');
  expect(folder.launcher.text.includes(`${other} is not used`)).toBe(existsSync(other));
  expect(await metactl('audit list --node n2')).toContain('projection.rebuild');
});
