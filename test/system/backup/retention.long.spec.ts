import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { findBackedUpLogRange } from '@metad/backup/read/history.js';
import { readManifest } from '@metad/backup/read/open-backup.js';
import { startMetactl } from '../../fixtures/cli/metactl.js';
import { eventually } from '../../fixtures/eventually.js';
import { ProcessUnderTest } from '../../fixtures/process-under-test.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { execute } from '../../fixtures/test-database.js';

// The tests share one cluster and run in order. Each write moves one tenant to a new cell.

const members = ['n1', 'n2'];
const metad = fileURLToPath(new URL('../../../dist/src/main.js', import.meta.url));
const policy = { keepMs: 86_400_000, maxEntries: null };
const tenant = { tenantId: 'acme' };

let cluster: TestCluster;
let backup: string;
let restores = 0;

const launch = (name: string) => cluster.launch(name, { env: { METAD_PARTITIONS: '1' } });
const environment = () => ({ METAD_SUBJECT_PREFIX: cluster.broker.prefix });
const metactl = (...args: string[]) => cluster.metactl(args);
const moveTo = (cell: string) => cluster.client.command('PlaceTenant', { ...tenant, cell });
const backedUpRange = async (place = backup) => findBackedUpLogRange(await readManifest(place), 1);

async function retention() {
  const { items, keepMs, maxEntries } = await cluster.admin('n1', 'retention.show');
  const [{ horizon, nodes: replicas }] = items as [{ horizon: number; nodes: { base: number }[] }];
  return { policy: { keepMs, maxEntries }, horizon, bases: replicas.map(({ base }) => base) };
}

async function trim(): Promise<number> {
  const { targets } = await cluster.admin('n1', 'retention.trim', { before: 'now' });
  await eventually('the history is removed', async () => {
    return (await cluster.admin('n1', 'retention.check', { targets }))['done'] === true;
  });
  return (await retention()).horizon;
}

/**
 * Replaces the cluster with a restore of the backup, and starts n1. The tables are dropped, so that
 * the restored history can come only from the backup.
 */
async function restore(place: string, ...flags: string[]): Promise<void> {
  restores += 1;
  for (const name of members) {
    await cluster.kill(name);
    await rename(cluster.disk(name), `${cluster.disk(name)}-${restores}`);
  }
  await execute(cluster.database.url, 'DROP SCHEMA metad CASCADE');
  const restoring = new ProcessUnderTest(metad, ['restore', place, ...flags], {
    METAD_NODE: 'n1',
    METAD_MEMBERS: members.join(','),
    METAD_CLUSTER: cluster.broker.cluster,
    METAD_DATA_DIR: cluster.disk('n1'),
  });
  expect([await restoring.exited(), restoring.text]).toEqual([0, expect.stringContaining('n1')]);
  launch('n1');
  await cluster.ready('n1');
}

/** Waits for the history table to have these cells, and checks that a rebuild gives the same. */
async function expectHistory(...cells: string[]): Promise<void> {
  const hasCells = async () => {
    await cluster.client.query('ListTenants', {});
    const sql = `SELECT record::text FROM metad.history ORDER BY valid_from_index`;
    const rows = await execute(cluster.database.url, sql);
    expect(rows.map(({ record }) => /cell-\w+/.exec(String(record))?.[0])).toEqual(cells);
    return true;
  };
  await eventually('the history table is complete', hasCells);
  await eventually('the history table is rebuilt', async () => {
    expect(await metactl('projection', 'rebuild', 'history')).toMatchObject({ code: 0 });
    return true;
  });
  await eventually('the rebuilt history table is complete', hasCells);
}

beforeAll(async () => {
  cluster = await TestCluster.open({ nodes: members, database: true });
  backup = join(cluster.folder, 'backup');
  members.forEach(launch);
  await cluster.ready(...members);
  await cluster.admin('n1', 'retention.set', policy);
});
afterAll(() => cluster.close());

describe('a trimmed cluster', () => {
  let horizon: number;

  it('is backed up from its base after the horizon has overtaken the backup', async () => {
    await moveTo('cell-a');
    expect(await metactl('backup', 'create', backup)).toMatchObject({ code: 0 });
    await moveTo('cell-b');
    horizon = await trim();
    await moveTo('cell-c');
    expect(await metactl('backup', 'create', backup)).toMatchObject({
      code: 0,
      err: expect.stringContaining('cannot restore the times between'),
    });
    expect(await backedUpRange()).toMatchObject({ after: horizon });
    const { ranges } = JSON.parse((await metactl('backup', 'status', backup, '-o', 'json')).out);
    const [earliest, latest] = [ranges[0], ranges.at(-1)];
    expect(earliest.until < latest.from).toBe(true);
    const { out } = await metactl('backup', 'status', backup, '--verbose');
    expect(out.split('\n')[0]).toContain(`from ${latest.from} to ${latest.until}`);
    expect(out).toContain(`before a gap, from ${earliest.from} to ${earliest.until}`);
    expect(out.match(/^ *1 /gm)).toHaveLength(2);
  });

  it('is restored to a retained time with its policy, horizon and history', async () => {
    const moment = new Date().toISOString();
    await eventually('the clock has advanced', () => new Date().toISOString() > moment);
    await moveTo('cell-lost');
    expect(await metactl('backup', 'create', backup)).toMatchObject({ code: 0 });
    await restore(backup, '--at', moment);
    await expectHistory('cell-b', 'cell-c');
    launch('n2');
    await cluster.ready('n2');
    await eventually('both nodes have the base', async () => {
      expect(await retention()).toEqual({ policy, horizon, bases: [horizon, horizon] });
      return true;
    });
  });

  it('is recovered from one node after the loss of its majority', async () => {
    await eventually('both nodes vote', async () => {
      const { items } = await cluster.admin('n1', 'partition.describe');
      return (items as { voters: string[] }[]).every(({ voters }) => voters.length === 2);
    });
    await moveTo('cell-d');
    await cluster.kill('n2');
    const [plan, rescue] = [join(cluster.folder, 'plan.json'), join(cluster.folder, 'rescue')];
    await eventually('the recovery has saved the data', async () => {
      const planned = await metactl('recover', 'plan', '--dead', 'n2', '--node', 'n1');
      await writeFile(plan, planned.out);
      const flags = ['--node', 'n1', '--i-accept-loss'];
      expect(await metactl('recover', 'apply', plan, rescue, ...flags)).toMatchObject({ code: 0 });
      return true;
    });
    expect(await backedUpRange(rescue)).toMatchObject({ after: horizon });
    await restore(rescue);
    await expectHistory('cell-b', 'cell-c', 'cell-d');
    expect(await retention()).toMatchObject({ policy, horizon });
    launch('n2');
    await cluster.ready('n2');
  });

  it('is restored from a backup that --keep has made shorter than the retained history', async () => {
    const short = join(cluster.folder, 'short');
    await moveTo('cell-e');
    const flags = ['--every', '200ms', '--keep', '1s'];
    const following = startMetactl(
      cluster.broker.url,
      ['backup', 'follow', short, ...flags],
      environment(),
    );
    await eventually('all entries have expired', async () => {
      const { after, last } = await backedUpRange(short);
      return after === last;
    });
    following.signal('SIGINT');
    expect(await following.ended).toMatchObject({ code: 0 });
    await moveTo('cell-f');
    expect(await metactl('backup', 'create', short)).toMatchObject({ code: 0 });
    expect(await metactl('backup', 'verify', short, '--replay')).toMatchObject({ code: 0 });
    await restore(short);
    expect(await retention()).toMatchObject({ policy, horizon });
    await expectHistory('cell-e', 'cell-f');
  });
});
