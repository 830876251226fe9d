import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { asLogIndex, asLogTime, asPartitionId } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { openSnapshotStore } from '@metad/raft';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { makeBackup } from '../create/make-backup.js';
import { allRestorableTimeRanges, restorableTimeRange } from '../manifest.js';
import { verifyBackup } from '../read/verify-backup.js';
import { InMemoryBackupSource } from '../testing/in-memory-backup-source.js';
import { loadRestoredNode } from '../testing/restored-node.js';
import { restoreDataDirectoryFromBackup } from './restore.js';

const partition = asPartitionId(1);
let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'metad-restore-trimmed-'));
});
afterAll(() => rmSync(folder, { recursive: true }));

/** Moves the horizon to the end of the log, and removes the entries and snapshots before it. */
async function trim(cluster: InMemoryBackupSource) {
  const { log } = cluster;
  log.commit(encodeJsonLogEntry('retain', log.stamp(), { through: 'now' }));
  await cluster.snapshot();
  cluster.horizon = log.entries.length;
  cluster.firstHeld.set(1, cluster.horizon + 1);
}

const restore = (cluster: InMemoryBackupSource, backup: string, moment: number) =>
  restoreDataDirectoryFromBackup({
    backup,
    secret: '',
    moment: asLogTime(moment),
    directory: `${backup}-restored`,
    node: 'n1',
    clock: cluster.clock,
    expected: [],
    cluster: null,
    program: { registry: BUILT_IN_KINDS, fingerprint: {} },
    onChecked: () => undefined,
    onReplayed: () => undefined,
  });

describe('a backup with a gap', () => {
  function prepare() {
    const cluster = new InMemoryBackupSource(3);
    const { log, clock } = cluster;
    const start = log.now;
    const backup = mkdtempSync(join(folder, 'backup-'));
    const warnings: string[] = [];
    const onWarning = (message: string) => warnings.push(message);
    const backUp = () => makeBackup({ directory: backup, source: cluster, clock, onWarning });
    /** Restores both ends of every range, and returns them in seconds. Each second has one write. */
    async function restoreRanges() {
      const manifest = await verifyBackup(backup, { clock, withReplay: true });
      const ends = allRestorableTimeRanges(manifest).flatMap(({ from, until }) => [from, until]);
      const seconds = ends.map((time) => (Date.parse(time) - start) / 1_000);
      for (const [at, time] of ends.entries()) {
        const { records } = await restore(cluster, backup, Date.parse(time));
        expect(records).toBe(Math.floor(seconds[at]));
        rmSync(`${backup}-restored`, { recursive: true });
      }
      return seconds;
    }
    return { cluster, backup, warnings, backUp, restoreRanges };
  }

  it('restores both sides of a gap in partition 0', async () => {
    const { cluster, backUp, restoreRanges } = prepare();
    cluster.write(2);
    await backUp();
    cluster.write(1);
    cluster.writeSystem({ type: 'ExpectMember', node: 'n2' });
    await cluster.snapshot();
    cluster.firstHeld.set(0, 3);
    for (let run = 0; run < 2; run += 1) {
      cluster.write(1);
      await backUp();
    }
    expect(await restoreRanges()).toEqual([0, 2, 4, 5]);
  });

  it('continues if a lost file leaves a part of partition 0 without a command', async () => {
    const { cluster, backup, backUp, restoreRanges } = prepare();
    await cluster.snapshot();
    const first = Object.keys((await backUp()).files).find((path) => path.startsWith('archive/p0'));
    cluster.writeSystem(null);
    await backUp();
    cluster.write(1);
    cluster.writeSystem(null);
    await cluster.snapshot();
    cluster.firstHeld.set(0, 4);
    cluster.writeSystem(null);
    rmSync(join(backup, first));
    await backUp();
    expect(await restoreRanges()).toEqual([1, 1]);
  });

  it.each([
    ['first', 0, [4, 6, 8, 8]],
    ['middle', 1, [0, 1.999, 4, 6, 8, 8]],
    ['last', 2, [0, 3.999, 8, 8]],
  ])('keeps the rest of a range that lost its %s file', async (_name, position, expected) => {
    const { cluster, backup, warnings, backUp, restoreRanges } = prepare();
    for (let run = 0; run < 3; run += 1) {
      cluster.write(2);
      if (run === 1) await cluster.snapshot();
      await backUp();
    }
    cluster.write(2);
    await trim(cluster);
    const { files } = await backUp();
    const lost = Object.keys(files).filter((path) => path.startsWith('archive/p1'))[position];
    rmSync(join(backup, lost));
    await backUp();
    await backUp();
    expect(warnings.slice(1)).toEqual([expect.stringContaining(lost)]);
    expect(await restoreRanges()).toEqual(expected);
  });
});

describe('a restore of a trimmed cluster', () => {
  it('reaches the times before each gap, and rejects a time in a gap', async () => {
    const cluster = new InMemoryBackupSource();
    const { log, clock } = cluster;
    log.level = 3;
    const backup = mkdtempSync(join(folder, 'backup-'));
    const counts = new Map<number, number>();
    for (let round = 0; round < 3; round += 1) {
      cluster.write(2);
      counts.set(log.now - 1, log.machine.records.size - 1).set(log.now, log.machine.records.size);
      await makeBackup({ directory: backup, source: cluster, clock });
      cluster.write(2);
      await trim(cluster);
    }
    for (const [moment, records] of counts) {
      expect(await restore(cluster, backup, moment)).toMatchObject({ records });
      rmSync(`${backup}-restored`, { recursive: true });
    }
    await expect(restore(cluster, backup, log.now - 5_000)).rejects.toThrow(/in a gap/);
  });

  it('has the records and horizon of any time that the backup claims, and can be replayed', async () => {
    const steps = fc.array(fc.constantFrom('write', 'write', 'idle', 'trim', 'back up'), {
      minLength: 4,
      maxLength: 16,
    });
    const keep = fc.constantFrom(undefined, 4_000, 10_000);
    const percent = fc.oneof(fc.constantFrom(0, 100), fc.nat(100));
    const property = fc.asyncProperty(steps, keep, percent, async (all, keepMs, position) => {
      const cluster = new InMemoryBackupSource();
      const { log, clock } = cluster;
      log.level = 3;
      const backup = mkdtempSync(join(folder, 'backup-'));
      const backUp = () => makeBackup({ directory: backup, source: cluster, clock, keepMs });
      for (const step of all) {
        log.now += step === 'idle' ? 5_000 : 100;
        if (step === 'write') cluster.write(3);
        if (step === 'trim') await trim(cluster);
        if (step === 'back up') await backUp();
      }
      const range = restorableTimeRange(await backUp());
      const [from, until] = [Date.parse(range.from), Date.parse(range.until)];
      await expect(restore(cluster, backup, from - 1)).rejects.toThrow(/outside the time range/);
      const moment = from + Math.floor(((until - from) * position) / 100);
      await restore(cluster, backup, moment);

      const directory = `${backup}-restored`;
      const { user, archived } = await loadRestoredNode(directory, clock);
      const model = log.replay(asLogIndex(log.applied.filter(({ time }) => time <= moment).length));
      expect(user.digest()).toBe(model.digest());
      expect(user.horizon()).toEqual(model.horizon());

      const snapshots = openSnapshotStore({ directory });
      const start = Math.max(model.horizon().index, archived[0]!.index - 1);
      const base = snapshots.newestUpTo(partition, asLogIndex(start));
      const replayed = log.newMachine(() => undefined);
      if (base !== null)
        await replayed.restore(base.meta, snapshots.read(partition, base.meta.index));
      for (const entry of archived) {
        if (entry.index > replayed.appliedIndex()) replayed.apply(entry, undefined);
      }
      expect(replayed.digest()).toBe(user.digest());
    });
    await fc.assert(property, { numRuns: 15 });
  });
});
