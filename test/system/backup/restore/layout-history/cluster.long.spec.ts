import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findPostgres } from '../../../../../tools/dev-cluster/index.js';
import { currentBuild } from '../../../../cluster/process/release-builds.js';
import { SPREAD } from '../../../../cluster/process/metad-node.js';
import { TestCluster } from '../../../../fixtures/cluster/test-cluster.js';
import { eventually } from '../../../../fixtures/eventually.js';
import { tablesHolding } from '../../../../fixtures/marked-value.js';
import { ProcessUnderTest } from '../../../../fixtures/process-under-test.js';
import { execute, openTestDatabase } from '../../../../fixtures/test-database.js';

// The tests of each flag share one cluster, and run in order.

const GUIDE = readFileSync(
  join(import.meta.dirname, '../../../../../docs/operations/members.md'),
  'utf8',
);
const site = {
  kind: 'site',
  about: 'A record',
  key: ['name'],
  fields: { size: { type: 'integer' } },
};
let cluster: TestCluster;
let folders = 0;

const newFolder = () => join(cluster.folder, `folder${(folders += 1)}`);

async function metactl(...args) {
  const run = await cluster.metactl(args);
  expect(run).toMatchObject({ code: 0 });
  return run.out;
}

async function write(prefix, count, size = 1) {
  const names = Array.from({ length: count }, (_, at) => `${prefix}${at}`);
  // A restore rejects a UUIDv7 from the first seconds after the backup.
  for (const name of names)
    await cluster.client.command('PutSite', { name, size }, { commandId: crypto.randomUUID() });
  return names;
}

async function backUp(flag = '') {
  const backup = newFolder();
  if (flag === '--keep-history') await metactl('cluster', 'pause-writes');
  await metactl('backup', 'create', backup);
  if (flag === '--keep-history') await metactl('cluster', 'resume-writes');
  return backup;
}

async function runRestore(...args) {
  const env = {
    METAD_NODE: 'n1',
    METAD_CLUSTER: cluster.broker.cluster,
    METAD_DATA_DIR: newFolder(),
  };
  const run = new ProcessUnderTest(currentBuild.node, ['restore', ...args], env);
  return { env, code: await run.exited(), text: run.text };
}

const historyTables = async () =>
  (
    await cluster.rows('n1', `SELECT version FROM projection_version WHERE projection = 'history'`)
  ).map(({ version }) => version);

async function restore(...args) {
  await cluster.settled();
  await cluster.stop('n1');
  const [replaced] = await historyTables();
  const { env, code, text } = await runRestore(...args);
  expect([code, text]).toEqual([0, expect.any(String)]);
  await cluster.launch('n1', { env }).ready();
  await eventually(
    'the replaced table is dropped',
    async () => !(await historyTables()).includes(replaced),
  );
  await cluster.settled();
}

/** Waits, because the trimmer may have yet to delete rows. */
const expectRetained = (names) =>
  eventually('the expected rows are retained', async () => {
    const rows = await cluster.rows('n1', 'SELECT record_id FROM history__retained');
    expect(rows.map((row) => row.record_id).sort()).toEqual([...names].sort());
    return true;
  });

describe.each(['--drop-history', '--keep-history'])('a change of the layout with %s', (flag) => {
  let earlierBackup, earlierTime, lost;

  beforeAll(async () => {
    cluster = await TestCluster.start({ partitions: 2, database: true, env: SPREAD });
    await cluster.admin('_any', 'kind.apply', { written: site });
    for (const size of [1, 2]) await write('kept', 20, size);
    await write('erased-site', 1);
    for (const name of ['kept0', 'erased-site0'])
      await cluster.client.command('DeleteSite', { name });
    await metactl('erase', 'site', 'erased-site0', '-n', 'prod', '--yes', '--wait');
    earlierTime = new Date().toISOString();
    earlierBackup = await backUp(flag);
  });
  afterAll(() => cluster.close());

  it('retains and reports the writes after the backup, and no others', async () => {
    lost = await write('forgotten', 20);
    await restore(earlierBackup, '--partitions=8', flag);
    await cluster.node('n1').says(/"20 history rows that the new table lacks/);
    await expectRetained(lost);
    // The audit log names the target of an erasure.
    expect(await tablesHolding(cluster.database.url, 'metad', 'erased-site')).toEqual([
      'metad.audit',
    ]);
  });

  it("leaves a history that the guide's dump loads into an empty database", async () => {
    const [dump] = /pg_dump --[^`\n]+/.exec(GUIDE);
    const empty = await openTestDatabase();
    try {
      const env = {
        PATH: await findPostgres(),
        DATABASE_URL: cluster.database.url,
        EMPTY: empty.url,
      };
      const script = `${dump} && psql --set ON_ERROR_STOP=1 --file history.sql "$EMPTY"`;
      const { stderr } = await promisify(execFile)('/bin/sh', ['-c', script], {
        env,
        cwd: cluster.folder,
      });
      expect(stderr).toBe('');
      for (const source of ['history', 'change', 'history__retained', 'site_as_of(now())']) {
        const text = `SELECT r::text FROM metad.${source} r ORDER BY 1`;
        const rows = await execute(empty.url, text);
        expect(rows).toEqual(await cluster.rows('n1', text));
        expect(rows).not.toEqual([]);
      }
    } finally {
      await empty.close();
    }
  });

  it('needs a new backup, which begins at the change', async () => {
    const continued = await cluster.metactl(['backup', 'create', earlierBackup]);
    expect(continued.err).toContain('keep it and specify another directory');
    const backup = await backUp();
    const { code, text } = await runRestore(backup, '--at', earlierTime);
    expect([code === 0, text]).toEqual([false, expect.stringContaining('outside the time range')]);
    const [, from] = /of this backup: (\S+)/.exec(text);
    expect(await metactl('backup', 'status', backup)).toContain(from);
    await metactl('backup', 'verify', backup, '--replay');
    lost.push(...(await write('undone', 10)));
    await restore(backup, '--at', from);
    await expectRetained(lost);
  });

  it('retains all later changes, and no others, when it is taken back', async () => {
    lost.push(...(await write('later', 80)));
    await restore(earlierBackup);
    await cluster.node('n1').says(/"80 history rows that the new table lacks/);
    await expectRetained(lost);
    expect(await cluster.rows('n1', 'SELECT FROM change')).toHaveLength(41);
  });

  it('lets an erasure reach the rows of a partition that no longer exists', async () => {
    const [{ record_id: id }] = await cluster.rows(
      'n1',
      'SELECT * FROM history__retained WHERE partition > 2',
    );
    await metactl('erase', 'site', id, '-n', 'prod', '--yes', '--wait');
    await expectRetained((lost = lost.filter((name) => name !== id)));
  });

  it('can be repeated, and a trim ends the retained rows of all layouts', async () => {
    for (const layout of ['--partitions=4', '--gather=prod=3']) {
      const backup = await backUp(flag);
      if (flag === '--drop-history') lost = [];
      lost.push(...(await write(`again${folders}-`, 10)));
      await restore(backup, layout, flag);
      await expectRetained(lost);
    }
    await write('last', 1);
    await metactl('retention', 'trim', '--before', 'now', '--yes', '--wait');
    await expectRetained([]);
  });

  it('brings back no trimmed change, in either direction', async () => {
    await write('kept', 10, 3);
    const backup = await backUp(flag);
    await restore(backup, '--gather=none', flag);
    lost = await write('spread', 10);
    await restore(backup);
    await expectRetained(lost);
  });
});
