import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, jest } from '@jest/globals';
import { isRuleViolation } from '@metad/client';
import { restorableTimeRange } from '@metad/backup/manifest.js';
import { readManifest } from '@metad/backup/read/open-backup.js';
import { loadRestoredNode } from '@metad/backup/testing/restored-node.js';
import { systemClock } from '@metad/wire';
import { SPREAD } from '../../cluster/process/metad-node.js';
import { TestCluster } from '../../fixtures/cluster/test-cluster.js';
import { eventually, patienceFor, pause } from '../../fixtures/eventually.js';
import { restoreInto } from '../../operators/restore-into.js';
import { Load } from '../kinds/changing-kinds/load.js';

// The tests share three nodes and run in order. The last one replaces the cluster with its backup.

const kills = Number(process.env['KILLS'] ?? 2);
jest.setTimeout(patienceFor(kills));

const PLAN = { kind: 'plan', about: 'A target', key: ['plan'], fields: {} };
const SITE = {
  kind: 'site',
  about: 'A referrer',
  key: ['name'],
  fields: { plan: { type: 'id' } },
  references: [{ kind: 'plan', by: ['plan'] }],
};
const FOLDER = { kind: 'folder', about: 'A parent', key: ['folder'], fields: {}, cascade: true };
const FILE = {
  kind: 'file',
  about: 'A child',
  key: ['folder', 'name'],
  fields: {},
  parent: { kind: 'folder', by: ['folder'], required: true },
};
const LINK = {
  kind: 'link',
  about: 'A referrer of a child',
  key: ['folder', 'name'],
  fields: {},
  references: [{ kind: 'file', by: ['folder', 'name'] }],
};

const load = new Load();
let cluster: TestCluster;
let plans, sites, location;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 3, partitions: 3, env: SPREAD });
  for (const written of [PLAN, SITE, FOLDER, FILE, LINK])
    await cluster.client.admin('kind.apply', { written });
  [plans, sites] = [cluster.client.kind(PLAN), cluster.client.kind(SITE)];
  location = join(cluster.folder, 'backup');
});

afterAll(async () => {
  await load.stop();
  await cluster?.close();
});

/** Resolves to false if the rule rejects the request. Any other error fails the test. */
const isAccepted = (request: Promise<unknown>, rule: string) =>
  request.then(
    () => true,
    (error) => {
      if (isRuleViolation(error, rule)) return false;
      throw error;
    },
  );

async function readAll(kind) {
  const cache = cluster.client.kind(kind).cache({ consistency: 'linearizable' });
  await cache.ready();
  const records = [...cache.all()].map(({ data }) => data);
  await cache.close();
  return records;
}

const planNames = (records) => [...new Set(records.map(({ plan }) => plan))].sort();

it('accepts either the referrers or the deletion of their target, while nodes are killed', async () => {
  const kept: string[] = [];
  const wins = { referrers: 0, deletion: 0 };
  async function race(plan: string, round: number) {
    await plans.put({ plan });
    const names = [`${plan}-a`, `${plan}-b`];
    const headStartMs = [0, 2, -2, 30, -30][round % 5];
    const after = (ms: number) => pause(Math.max(0, ms));
    const [isDeleted, ...areCreated] = await Promise.all([
      isAccepted(
        after(headStartMs).then(() => plans.delete(plan)),
        'in-use',
      ),
      ...names.map((name) =>
        isAccepted(
          after(-headStartMs!).then(() => sites.put({ name, plan })),
          'reference-exists',
        ),
      ),
    ]);
    expect({ plan, areCreated }).toEqual({ plan, areCreated: [!isDeleted, !isDeleted] });
    wins[isDeleted ? 'deletion' : 'referrers'] += 1;
    if (isDeleted) return;
    if (round % 2 === 0) return kept.push(plan);
    // A backup that has this deletion of the plan must have those of its sites too.
    await Promise.all(names.map((name) => sites.delete(name)));
    await plans.delete(plan);
  }
  for (let racer = 0; racer < 8; racer += 1)
    load.start(`racer ${racer}`, (round) => race(`p${racer}-${round}`, racer + round));

  for (let kill = 0; kill < kills; kill += 1) {
    await load.runRounds(3);
    const victim = await cluster.busiest();
    await cluster.kill(victim);
    await cluster.start(victim);
  }
  await load.runRounds(3);
  expect(await cluster.metactl(['backup', 'create', location])).toMatchObject({ code: 0 });
  await load.stop();

  expect(load.errors).toEqual([]);
  expect(Math.min(wins.referrers, wins.deletion)).toBeGreaterThan(0);
  expect(planNames(await readAll(PLAN))).toEqual(kept.sort());
  expect(planNames(await readAll(SITE))).toEqual(kept);
});

it('continues a cascade under a new leader', async () => {
  const [folders, files, links] = [FOLDER, FILE, LINK].map((kind) => cluster.client.kind(kind));
  for (const folder of ['doomed', 'spared']) await folders.put({ folder });
  await files.put({ folder: 'spared', name: 'f0' });
  for (let first = 0; first < 600; first += 100) {
    const commands = Array.from({ length: 100 }, (_, at) => ({
      command: 'PutFile',
      data: { folder: 'doomed', name: `f${first + at}` },
    }));
    await cluster.client.command('Batch', { commands });
  }
  // The link keeps the first leader from finishing, however late the kill comes.
  const linked = { folder: 'doomed', name: 'f300' };
  await links.put(linked);
  const { position } = await folders.delete('doomed');
  const partition = Number(position.split('.')[2]);
  await eventually('the cascade has begun', async () => !(await files.find('doomed/f0')));
  const leader = await eventually(
    'the partition has a leader',
    async () =>
      (await cluster.partitions('_any')).find((one) => one.partition === partition)?.leader,
  );
  await cluster.kill(leader);

  expect(await files.find(linked, { consistency: 'linearizable' })).not.toBeNull();
  await links.delete(linked);
  await eventually('the folder is gone', async () => !(await folders.find('doomed')));
  expect(await readAll(FILE)).toEqual([{ folder: 'spared', name: 'f0' }]);
  await cluster.start(leader);
  await cluster.settled();
  expect(await cluster.metactl(['check', 'digest'])).toMatchObject({ code: 0 });
});

it('restores moments of the race without a dangling reference', async () => {
  await cluster.kill(...cluster.nodes);
  const until = Date.parse(restorableTimeRange(await readManifest(location)).until);
  for (const moment of [until - 150, until - 100, until - 50, until, undefined]) {
    await rm(cluster.disk('n1'), { recursive: true });
    await restoreInto(cluster.disk('n1'), 'n1', { location, moment });
    const { users } = await loadRestoredNode(
      cluster.disk('n1'),
      systemClock,
      cluster.broker.cluster,
    );
    const stored = (kind) =>
      planNames(
        users.flatMap(({ records }) => [...records.records(kind)]).map(({ value }) => value),
      );
    expect(stored('site')).not.toEqual([]);
    expect(stored('plan')).toEqual(expect.arrayContaining(stored('site')));
  }
});

it('protects exactly the plans in use in the restored cluster', async () => {
  await cluster.launch('n1', { members: ['n1'] }).ready();
  const deletions = planNames(await readAll(PLAN)).map((plan) =>
    isAccepted(plans.delete(plan), 'in-use'),
  );
  await Promise.all(deletions);
  expect(planNames(await readAll(PLAN))).toEqual(planNames(await readAll(SITE)));
});
