import assert from 'node:assert/strict';
import { rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { HistoryCopies } from '@metad/contract';
import { restorableTimeRange, type BackupManifest } from '@metad/backup/manifest.js';
import { findBackedUpLogRange } from '@metad/backup/read/history.js';
import { readManifest } from '@metad/backup/read/open-backup.js';
import { pause } from '../../fixtures/eventually.js';
import { readBackedUpEntries } from '../backed-up-entries.js';
import type { RestorePoint, State } from '../model.js';
import { restoreInto } from '../restore-into.js';
import type { Step, World } from '../step.js';
import { endJobs } from './jobs.js';
import { adoptSchema, expand } from './kind-changes.js';
import { growTo, untilReplicasArePlaced } from './members.js';
import { findDecisionTimes } from './transfers.js';

export const BACKUP_STEPS: readonly Step[] = [
  { name: 'back-up', lane: 'backup', weight: 5, run: (world) => backUp(world) },
  {
    name: 'back-up-and-expire',
    lane: 'backup',
    weight: 1,
    async run(world) {
      // The first run takes snapshots, and the second deletes what precedes them.
      const keepMs = 500;
      await backUp(world, keepMs);
      await pause(keepMs);
      await backUp(world, keepMs);
    },
  },
  {
    name: 'restore',
    lane: 'all',
    weight: 2,
    choices: ['newest', 'middle', 'oldest'],
    async run(world, which) {
      if (world.model.restorePoints.length === 0) await backUp(world);
      const all = world.model.restorePoints;
      const preferred = all.filter(
        ({ isInTransfer = false }) => isInTransfer === (which === 'middle'),
      );
      const points = preferred.length > 0 ? preferred : all;
      const point = points.at({ newest: -1, middle: points.length >> 1 }[which] ?? 0);
      assert(point, 'a backup of an idle cluster must be able to restore some moment');
      await takeHigherFence(world);
      await world.bank.during(() => replaceCluster(world, point));
    },
  },
  { name: 'recover', lane: 'all', weight: 1, run: recover },
];

/** Restores the moment at which the last change of `volume` had logged this percentage of its entries. */
export const RESTORE_MID_CHANGE_STEP: Step = {
  name: 'restore-mid-change',
  lane: 'all',
  weight: 1,
  choices: ['20', '40', '60', '80'],
  async run(world, percent) {
    let points = await backUpLastChange(world);
    while (points.length === 0) {
      await expand(world);
      points = await backUpLastChange(world);
    }
    await takeHigherFence(world);
    await replaceCluster(world, points[Math.floor((points.length * Number(percent)) / 100)]);
  },
};

const backupLocationOf = ({ deployment, model }: World): string =>
  join(deployment.folder, `backup-${model.incarnation}`);

/** Returns the moments of the last change's entries, unless a trim or restore has removed them. */
async function backUpLastChange(world: World): Promise<RestorePoint[]> {
  const { model } = world;
  await backUp(world);
  const location = backupLocationOf(world);
  const manifest = await readManifest(location);
  const range = restorableTimeRange(manifest);
  const from = Math.max(model.lastKindChange.from, Date.parse(range.from));
  const until = Math.min(model.lastKindChange.until, Date.parse(range.until));
  const logs = await Promise.all([1, 2].map((one) => readBackedUpEntries(location, manifest, one)));
  const points = logs
    .flat()
    .filter(({ time }) => from <= time && time <= until)
    .sort((a, b) => a.time - b.time)
    .flatMap(({ time }) => model.statesBetween(time, time))
    .filter(({ state }) => state.volumes.schemas.length > 1);
  for (const { state } of points) markUncopiedChanges(state, manifest);
  return points.map((point) => ({ location, ...point }));
}

/** Updates this incarnation's backup, and adds the moments of its newest range to the model. */
async function backUp(world: World, keepMs?: number): Promise<void> {
  const { deployment, model, bank } = world;
  const location = backupLocationOf(world);
  const flags = keepMs === undefined ? [] : ['--keep', `${keepMs}ms`];
  await deployment.until('the backup succeeds', () =>
    bank.during(() => deployment.metactl('backup', 'create', location, ...flags)),
  );
  deployment.changedBackups.add(location);
  const expiredBefore = Date.now() - (keepMs ?? Infinity);
  model.restorePoints = model.restorePoints.filter(
    (point) => point.location !== location || point.moment >= expiredBefore,
  );

  const manifest = await readManifest(location);
  const { from, until } = restorableTimeRange(manifest);
  for (const { moment, state } of model.statesBetween(Date.parse(from), Date.parse(until))) {
    if (model.restorePoints.some((point) => point.moment === moment)) continue;
    model.restorePoints.push({ location, moment, state });
  }
  const decisions = (await findDecisionTimes(location, manifest)).filter(
    (time) => Date.parse(from) <= time && time <= Date.parse(until),
  );
  // Every restore point costs a restore at each check, so only the latest transfers get one.
  for (const time of decisions.reverse().slice(0, bank.transfersPerAction / 3)) {
    if (model.restorePoints.some(({ moment }) => moment === time)) continue;
    for (const point of model.statesBetween(time, time))
      model.restorePoints.push({ location, ...point, isInTransfer: true });
  }
  for (const point of model.restorePoints) {
    if (point.location !== location) continue;
    if (keepMs === undefined && point.moment < Date.parse(from)) continue;
    markUncopiedChanges(point.state, manifest);
  }
}

function markUncopiedChanges({ changes }: State, manifest: BackupManifest): void {
  for (const change of changes) {
    const isCopied = change.index > findBackedUpLogRange(manifest, change.partition).after;
    if (!isCopied && change.history === 'kept') change.history = 'optional';
  }
}

/** Loses the quorum of a partition, and recovers the cluster from the remaining nodes. */
async function recover(world: World): Promise<void> {
  const { deployment, model } = world;
  const { cluster, folder } = deployment;
  await growTo(world, 2);
  await takeHigherFence(world);
  // A recovery may lose what only the lost nodes had. After these waits, it can lose only transfers.
  await untilReplicasArePlaced(world);
  await deployment.until('the jobs have ended', () => endJobs(world));
  await deployment.settled();
  await deployment.until('every replica has the history', async () => {
    const { items } = await deployment.admin<HistoryCopies>('log.copies');
    const isCopied = items.every(({ incomplete }) => incomplete.length === 0);
    assert(isCopied, JSON.stringify(items));
  });

  const { voters } = await deployment.admin<{ voters: string[] }>('partition.replicas', {
    partition: 1,
  });
  const dead = voters.slice(0, Math.ceil(voters.length / 2));
  await world.bank.during(() => cluster.kill(...dead));
  deployment.members = deployment.members.filter((name) => !dead.includes(name));

  const location = join(folder, deployment.newName('rescue-'));
  const plan = `${location}.json`;
  const metactl = (...args: string[]) =>
    deployment.metactl('recover', ...args, '--node', deployment.oldestMember);
  await deployment.until('the surviving data is saved', async () => {
    await rm(location, { recursive: true, force: true });
    await writeFile(plan, await metactl('plan', '--dead', dead.join()));
    await metactl('apply', plan, location, '--i-accept-loss');
  });
  await replaceCluster(world, { location, state: model.state });
}

/** Loses all nodes, and restores a backup on one node beside the existing database. */
async function replaceCluster(
  world: World,
  source: { location: string; moment?: number; state: State },
): Promise<void> {
  const { deployment, model } = world;
  const { cluster, members, oldestMember } = deployment;
  await cluster.kill(...members);
  const oldDisk = join(deployment.folder, deployment.newName('old-disk-'));
  const returning = members.length > 1 ? members.at(-1) : undefined;
  if (returning) await rename(cluster.disk(returning), oldDisk);
  for (const name of members) await rm(cluster.disk(name), { recursive: true, force: true });
  await restoreInto(cluster.disk(oldestMember), oldestMember, source);
  await deployment.startFounder(oldestMember);
  model.beginIncarnation(source.state);
  const { schemas } = model.state.volumes;
  if (schemas.length > 1) await adoptSchema(world, schemas);
  if (returning) await expectDiskKeptOut(world, returning, oldDisk);
  await takeHigherFence(world);
}

/** Starts a node from its disk of the previous incarnation. The node must stop by itself. */
async function expectDiskKeptOut({ deployment }: World, name: string, disk: string): Promise<void> {
  const node = deployment.cluster.launch(name, { env: { METAD_DATA_DIR: disk } });
  await node.says(/restored or recovered/);
  assert.equal(await node.exited(), 1);
  await deployment.cluster.kill(name);
}

/** Fences are versions, so neither may ever repeat, whatever a restore has lost. */
async function takeHigherFence({ deployment, model }: World): Promise<void> {
  const client = deployment.cluster.client.in('fences');
  const lock = await deployment.until('the lock is acquired', () =>
    client.lock('probe', { ttlMs: 2_000 }),
  );
  const { fence } = lock;
  await lock.release();
  assert(fence > model.highestFence, `the fence ${fence} follows ${model.highestFence}`);
  model.highestFence = fence;
}
