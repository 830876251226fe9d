import { existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import { BUILT_IN_COMPILED_KINDS, compileKinds } from '@metad/kinds/typescript';
import { loadRestoredNode } from '@metad/backup/testing/index.js';
import { migrate } from '@metad/backup/migrate/migrate.js';
import { toCurrentCommand } from '@metad/backup/migrate/old-commands.js';
import {
  openFirstReleaseSource,
  type FirstReleaseSource,
  type SourceEntry,
} from '@metad/backup/migrate/source/index.js';
import { systemClock as clock } from '@metad/wire';
import { stateOf } from '../../../compatibility/first-release-directory.js';
import { eventually } from '../../../fixtures/eventually.js';
import {
  storeFirstReleaseData,
  type FirstReleaseData,
} from '../../../fixtures/first-release-data.js';
import { ProcessUnderTest } from '../../../fixtures/process-under-test.js';
import { LayoutChange } from '../../../fixtures/cluster/layout-change.js';
import { TestCluster } from '../../../fixtures/cluster/test-cluster.js';
import { DEFAULT_LAYOUT } from '../../../fixtures/cluster/test-node.js';
import { execute, openTestDatabase, type TestDatabase } from '../../../fixtures/test-database.js';

const MAIN = join(import.meta.dirname, '../../../../dist/src/main.js');
const KILLER = join(import.meta.dirname, '../../../fixtures/kill-before-rename.mjs');
const members = ['n1', 'n2', 'n3'];

let whole: FirstReleaseData;
let trimmed: FirstReleaseData;
let original: object[][];
let cluster: TestCluster;
let database: TestDatabase;

beforeAll(async () => {
  [whole, trimmed, cluster, database] = await Promise.all([
    storeFirstReleaseData(),
    storeFirstReleaseData({ archive: 'off' }),
    TestCluster.open({ nodes: members, env: DEFAULT_LAYOUT }),
    openTestDatabase(),
  ]);
  original = whole.directories.map(stateOf);
});
afterAll(async () => {
  await cluster.close();
  await Promise.all([whole.close(), trimmed.close(), database.close()]);
});

async function metad(args: readonly string[], env: NodeJS.ProcessEnv = {}) {
  const child = new ProcessUnderTest(MAIN, args, { PATH: process.env['PATH'], ...env });
  return { code: await child.exited(), text: child.text };
}

const migrateTo = (target: string, sources: readonly string[], env: NodeJS.ProcessEnv = {}) =>
  metad(['migrate', ...sources, '--node', 'n1', '--data-dir', target], env);

async function metactl(...args: readonly string[]): Promise<void> {
  const run = await cluster.metactl(args);
  expect(run).toMatchObject({ code: 0 });
}

function send(namespace: string, command: string, request: object) {
  return cluster.request(`cmd.${namespace}.${command}`, request);
}

async function expectFirstResultsOnRetry({ commands }: FirstReleaseData): Promise<void> {
  await Promise.all(
    commands.map(async ({ namespace, command, request, reply }) => {
      const { error, version, fence } = reply as { error?: { code: string } } & typeof reply;
      const first = error
        ? { error: { code: error.code } }
        : { outcome: 'duplicate', version, ...(fence !== undefined && { fence }) };
      const retry = await send(namespace, command, toCurrentCommand(command, request));
      expect(retry).toMatchObject(first);
    }),
  );
}

/** Waits until the history table has the expected number of rows that meet a condition. */
const historyHas = (rows: number, condition = 'true') =>
  eventually(`${rows} rows of history`, async () => {
    const statement = `SELECT count(*)::int AS count FROM metad.history WHERE ${condition}`;
    expect(await execute(database.url, statement)).toEqual([{ count: rows }]);
    return true;
  });

function countsIn(text: string) {
  const [, records, changes, ids] = /equal: (\d+) records, (\d+) changes, (\d+) r/.exec(text) ?? [];
  return { records: Number(records), changes: Number(changes), ids: Number(ids) };
}

describe('metad migrate', () => {
  it('can be repeated after being killed at any stage', async () => {
    const target = join(cluster.folder, 'killed');
    const stages = [
      'converted/archive/',
      'restoring/snapshots/',
      'killed/archive$',
      'killed/metad.stamp$',
    ];
    for (const stage of stages) {
      const env = { NODE_OPTIONS: `--import=${KILLER}`, KILL_BEFORE_RENAME: stage };
      expect(await migrateTo(target, whole.directories, env)).toMatchObject({ code: 'SIGKILL' });
      expect(existsSync(join(target, 'metad.stamp'))).toBe(false);
    }
    const { code, text } = await migrateTo(target, whole.directories);
    expect({ code, text }).toMatchObject({ code: 0 });
    const { users } = await loadRestoredNode(target, clock, whole.cluster);
    expect(users.reduce((sum, { records }) => sum + records.size, 0)).toBe(countsIn(text).records);
    expect(readdirSync(target)).not.toContain('restoring');
  });

  it('creates a cluster that takes members, answers retries, and can be backed up and restored', async () => {
    const { code, text } = await migrateTo(cluster.disk('n1'), whole.directories);
    expect({ code, text }).toMatchObject({ code: 0 });
    expect(text).toContain('--members n1,n2,n3');
    expect(text).not.toContain('The history of partition');
    const { records, changes, ids } = countsIn(text);
    expect(ids).toBe(whole.commands.length);

    const settings = { METAD_CLUSTER: whole.cluster, DATABASE_URL: database.url };
    for (const name of members) cluster.launch(name, { env: settings });
    await cluster.ready(...members);
    await historyHas(changes);
    expect((await cluster.admin('_any', 'cluster.map')).map).not.toHaveProperty('gathered');

    await expectFirstResultsOnRetry(whole);
    const claim = whole.commands.find(
      ({ request }) => request.data['resourceId'] === 'leased' && 'owner' in request.data,
    );
    const fence = claim?.reply['fence'] as number;
    const leased = { tenantId: 'acme', resourceId: 'leased' };
    const { client } = cluster;
    const renewed = await client.command(
      'ClaimOwnership',
      { ...leased, owner: 'worker-1' },
      { expect: { fence } },
    );
    expect(renewed.fence).toBe(fence);
    const moved = await client.command('TransferOwnership', {
      ...leased,
      from: 'worker-1',
      to: 'worker-9',
    });
    expect(moved.fence).toBeGreaterThan(fence);

    await metactl('projection', 'rebuild', 'history');
    await historyHas(changes + 1);
    const backup = join(cluster.folder, 'backup');
    await metactl('backup', 'create', backup);
    await cluster.stop(...members);
    await metactl('backup', 'verify', backup);
    const restore = [
      'restore',
      backup,
      '--node',
      'n1',
      '--data-dir',
      join(cluster.folder, 'again'),
    ];
    expect((await metad(restore)).text).toContain(`restored ${records} records`);
  });

  it('creates a cluster that keeps the migrated history when it is gathered', async () => {
    await cluster.start(...members);
    await eventually('the level is raised', async () => {
      await metactl('cluster', 'level', '--raise', '--no-backup');
      return true;
    });
    const change = new LayoutChange(cluster, '--gather *', database.url);
    await change.run({ env: { METAD_CLUSTER: whole.cluster, DATABASE_URL: database.url } });
    await change.expectSameHistory();
    await change.verify();
    await cluster.stop(...members);
  });

  it('begins at a snapshot if entries were deleted, and says what is lost', async () => {
    const target = join(cluster.folder, 'trimmed');
    const { code, text } = await migrateTo(target, trimmed.directories);
    expect({ code, text }).toMatchObject({ code: 0 });
    expect(text).toContain('The history of partitions 1, 2, whose early log entries');
    const { changes, ids } = countsIn(text);
    expect(ids).toBe(trimmed.commands.length);
    expect(changes).toBeGreaterThan(0);

    await execute(database.url, 'DROP SCHEMA IF EXISTS metad CASCADE');
    const settings = { METAD_CLUSTER: trimmed.cluster, DATABASE_URL: database.url };
    cluster.launch('n1', { env: { ...settings, METAD_DATA_DIR: target } });
    await cluster.ready('n1');
    await historyHas(changes, "type <> 'HistoryBegins'");
    await expectFirstResultsOnRetry(trimmed);
    await cluster.stop('n1');
  });

  it('rejects a new directory that overlaps an old one or holds other files', async () => {
    const [n1] = whole.directories;
    const link = join(cluster.folder, 'link');
    symlinkSync(n1, link);
    for (const target of [n1, join(link, 'new/n1'), dirname(n1)]) {
      expect(await migrateTo(target, whole.directories)).toEqual({
        code: 1,
        text: expect.stringContaining(`${target} overlaps the old directory ${n1}`),
      });
    }
    const used = join(cluster.folder, 'used');
    mkdirSync(used);
    writeFileSync(join(used, 'notes.txt'), 'mine');
    expect((await migrateTo(used, whole.directories)).text).toContain('is not empty');
    expect(readdirSync(used)).toEqual(['notes.txt']);
  });

  it('creates nothing if the old directories are missing or too few', async () => {
    const target = join(cluster.folder, 'nothing');
    expect((await migrateTo(target, [])).text).toContain('name the old data directory');
    expect(await migrateTo(target, whole.directories.slice(0, 1))).toEqual({
      code: 1,
      text: expect.stringMatching(/^not migrated: .*majority/),
    });
    expect(existsSync(target)).toBe(false);
  });

  it('has not changed the old directories', () => {
    expect(whole.directories.map(stateOf)).toEqual(original);
  });
});

describe('the checks of a migration', () => {
  let source: FirstReleaseSource;
  beforeAll(async () => void (source = await openFirstReleaseSource(whole.directories)));
  afterAll(() => source.close());

  async function expectFailure(
    changed: Partial<FirstReleaseSource>,
    message: RegExp,
    program = BUILT_IN_COMPILED_KINDS,
  ) {
    const directory = join(cluster.folder, 'failed');
    const { directories, partitions } = source;
    const given = {
      cluster: source.cluster,
      directories,
      partitions,
      warnings: [],
      assertUnchanged() {},
      close() {},
      ...changed,
    };
    const options = { directory, node: 'n1', expected: [], cluster: null, program, clock };
    await expect(migrate(given, { ...options, onProgress() {} })).rejects.toThrow(message);
    const left = existsSync(directory) ? readdirSync(directory) : [];
    expect(left.filter((name) => !name.startsWith('lock'))).toEqual([]);
  }

  /** Returns partitions whose first replay, which is the one that gets converted, is altered. */
  const alteredPartitions = (alter: (entry: SourceEntry) => SourceEntry) =>
    source.partitions.map((partition) => {
      let replays = 0;
      const { node, snapshotIndex, lastIndex, lastTerm } = partition;
      async function replay() {
        const { state, entries } = await partition.replay();
        async function* altered() {
          for await (const entry of entries) yield alter(entry);
        }
        return { state, entries: replays++ === 0 ? altered() : entries };
      }
      return { partition: partition.partition, node, snapshotIndex, lastIndex, lastTerm, replay };
    });

  it.each<[string, (entry: SourceEntry) => SourceEntry, RegExp]>([
    ['a reason', (entry) => ({ ...entry, reason: null }), /differs from the source in entry \d+/],
    [
      'a change',
      (entry) => ({ ...entry, changes: entry.changes.filter(({ type }) => type !== 'ShardMoved') }),
      /in the changes of entry \d+/,
    ],
    ['a command id', (entry) => ({ ...entry, commands: [] }), /in the answer to a retry/],
    [
      'a renewal',
      (entry) => ({ ...entry, renewed: [] }),
      /in (resource acme\/leased|instance api\/a) in/,
    ],
  ])('notice when the conversion loses %s', (_what, alter, message) =>
    expectFailure({ partitions: alteredPartitions(alter) }, message),
  );

  it('reject a partition map that would send requests to other partitions', () => {
    const { cluster } = source;
    const ranges = cluster.map.ranges.map((range) => ({
      ...range,
      partition: 3 - range.partition,
    }));
    return expectFailure(
      { cluster: { ...cluster, map: { ...cluster.map, ranges } } },
      /key ranges/,
    );
  });

  it('reject a binary without the built-in kinds', () =>
    expectFailure({}, /lacks the built-in kinds/, compileKinds([], false)));

  it('discard the result if an old node was started meanwhile', () => {
    const assertUnchanged = () => {
      throw new Error('a node has started');
    };
    return expectFailure({ assertUnchanged }, /a node has started/);
  });
});
