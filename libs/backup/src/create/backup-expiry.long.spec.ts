import { beforeEach, describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { SimulatedDisk } from '@metad/raft/testing';
import { restorableTimeRange, type BackupManifest } from '../manifest.js';
import { findBackedUpLogRange } from '../read/history.js';
import { openBackupStores } from '../read/stores.js';
import { verifyBackup } from '../read/verify-backup.js';
import { InMemoryBackupSource } from '../testing/in-memory-backup-source.js';
import { makeBackup, type MakeBackupOptions } from './make-backup.js';

// The in-memory cluster writes one entry per second.

const directory = '/backups/prod';
const keepMs = 40_000;
const yearMs = 365 * 86_400_000;
let cluster: InMemoryBackupSource;
let disk: SimulatedDisk;
let warnings: string[];

beforeEach(() => {
  cluster = new InMemoryBackupSource();
  disk = new SimulatedDisk({ clock: cluster.clock, seed: 1 });
  warnings = [];
});

const make = (options: Partial<MakeBackupOptions> = {}) =>
  makeBackup({
    directory,
    source: cluster,
    clock: cluster.clock,
    fileSystem: disk,
    onWarning: (message) => warnings.push(message),
    ...options,
  });
const verify = () =>
  verifyBackup(directory, { fileSystem: disk, clock: cluster.clock, withReplay: true });
const rangeOf = (manifest: BackupManifest) => findBackedUpLogRange(manifest, 1);
const earliestTime = (manifest: BackupManifest) => Date.parse(restorableTimeRange(manifest).from);
const storedFiles = () =>
  ['archive', 'snapshots']
    .flatMap((folder) => disk.list(`${directory}/${folder}`).map((name) => `${folder}/${name}`))
    .sort();

describe('a backup with a retention period', () => {
  it('covers the period and little more, although the node takes no snapshots itself', async () => {
    for (let round = 1; round <= 50; round += 1) {
      cluster.write(3);
      const made = await make({ keepMs });
      const coveredMs = cluster.log.now - earliestTime(made);
      expect(coveredMs).toBeGreaterThanOrEqual(Math.min(keepMs, round * 3_000));
      expect(coveredMs).toBeLessThanOrEqual(keepMs * 1.25 + 6_000);
      expect(rangeOf(made).snapshots.length).toBeLessThanOrEqual(6);
      expect(storedFiles()).toEqual(Object.keys(made.files).sort());
    }
    expect(warnings).toEqual([]);
    await verify();
  });

  it('cuts the file that has entries on both sides of its first snapshot', async () => {
    cluster.write(20);
    await cluster.snapshot();
    cluster.write(50);
    await make();
    const manifest = await make({ keepMs });
    const { archive } = openBackupStores({ directory, manifest }, cluster.clock, disk);
    expect(archive.ranges(asPartitionId(1))).toEqual([{ first: 21, last: 70 }]);
    expect(storedFiles()).toEqual(Object.keys(manifest.files).sort());
    expect(rangeOf(await make())).toEqual(rangeOf(manifest));
    await verify();
  });

  it('drops all entries of an idle partition, and can still restore the whole period', async () => {
    cluster.write(5);
    const lastWrite = cluster.log.now;
    for (let round = 0; round < 5; round += 1) {
      await make({ keepMs });
      cluster.log.now += 15_000;
    }
    const made = await verify();
    expect(rangeOf(made)).toEqual({ after: 5, last: 5, snapshots: [5] });
    expect(earliestTime(made)).toBe(lastWrite);
  });

  it.each([yearMs, -900_000])(
    'expires nothing when all wall clocks jump by %d ms',
    async (jump) => {
      for (let round = 0; round < 6; round += 1) {
        cluster.write(6);
        if (round === 3) cluster.log.wallOffset = jump;
        expect(rangeOf(await make({ keepMs })).after).toBe(0);
      }
      cluster.log.wallOffset = 0;
      cluster.write(20);
      expect(rangeOf(await make({ keepMs })).after).toBe(12);
    },
  );

  it('does not copy expired entries again from a node whose snapshot is older', async () => {
    cluster.write(5);
    await make({ keepMs });
    cluster.log.now += keepMs;
    expect(rangeOf(await make({ keepMs })).after).toBe(5);
    cluster = new InMemoryBackupSource();
    cluster.write(2);
    await cluster.snapshot();
    cluster.write(60);
    expect(rangeOf(await make())).toEqual({ after: 5, last: 62, snapshots: [5] });
  });

  it('keeps the entries before a damaged snapshot', async () => {
    cluster.write(20);
    const path = `${directory}/snapshots/p1.000000000000020.snap`;
    await make({ keepMs });
    const file = disk.open(path, 'write');
    file.write(Buffer.from('damage'), file.size() >> 1);
    file.close();
    cluster.write(50);
    await expect(make({ keepMs })).rejects.toThrow(/was damaged and has been deleted/);
    expect(rangeOf(await make({ keepMs }))).toMatchObject({ after: 0, last: 70 });
    await verify();
  });

  it('stays complete after a power failure at any point, and the next run finishes', async () => {
    cluster.write(10);
    await cluster.snapshot();
    cluster.write(10);
    await make();
    cluster.write(35);
    const before = disk.clone(1);
    const { steps } = disk;
    const expected = rangeOf(await make({ keepMs }));
    expect(expected).toEqual({ after: 10, last: 55, snapshots: [10, 55] });
    const boundaries = disk.steps - steps;
    for (let cut = 0; cut < boundaries; cut += 1) {
      disk = before.clone(cut);
      disk.cutPowerAfter(cut);
      await expect(make({ keepMs })).rejects.toThrow();
      disk.crash();
      const { after, last } = rangeOf(await verify());
      expect(['0-20', '10-55']).toContain(`${after}-${last}`);
      const made = await make({ keepMs });
      expect(rangeOf(made)).toEqual(expected);
      expect(storedFiles()).toEqual(Object.keys(made.files).sort());
    }
  });
});

describe('a backup of a trimmed cluster', () => {
  /** Sets the horizon at the end of the log, writes 20 entries and takes a later snapshot. */
  async function trimAndWrite() {
    await cluster.snapshot();
    cluster.horizon = cluster.log.entries.length;
    cluster.firstHeld.set(1, cluster.horizon + 1);
    const trimmedAt = cluster.log.now;
    cluster.write(20);
    await cluster.snapshot(2);
    return trimmedAt;
  }

  it('begins at the base, even if a node still has earlier entries', async () => {
    cluster.write(30);
    const trimmedAt = await trimAndWrite();
    cluster.firstHeld.clear();
    const made = await make();
    expect(rangeOf(made)).toEqual({ after: 30, last: 50, snapshots: [30, 50] });
    expect(earliestTime(made)).toBe(trimmedAt);
    expect(rangeOf(await make({ directory: '/short', withHistory: false })).after).toBe(50);
    expect(rangeOf(await make({ directory: '/short' })).after).toBe(50);
    expect(warnings).toEqual([]);
    await verify();
  });

  it('keeps what it has copied when the horizon passes it', async () => {
    cluster.write(30);
    await make();
    await trimAndWrite();
    expect(rangeOf(await make())).toMatchObject({ after: 0, last: 50 });
  });

  it('begins again at the base, with a warning, after it has fallen behind', async () => {
    cluster.write(10);
    await make();
    cluster.write(20);
    const trimmedAt = await trimAndWrite();
    const made = await make();
    expect(rangeOf(made)).toMatchObject({ after: 30, last: 50 });
    expect(earliestTime(made)).toBe(trimmedAt);
    expect(warnings).toEqual([expect.stringContaining('cannot restore the times between')]);
    await verify();
  });

  it('keeps the range before a gap until it expires', async () => {
    cluster.write(10);
    const files = Object.keys((await make()).files);
    cluster.write(2);
    await trimAndWrite();
    await make({ keepMs });
    await make();
    expect(Object.keys((await verify()).files)).toEqual(expect.arrayContaining(files));
    cluster.write(25);
    expect((await make({ keepMs })).partitions[1]).not.toHaveProperty('earlier');
    expect(storedFiles()).not.toEqual(expect.arrayContaining(files));
    await verify();
  });

  it('has a time that all partitions cover if the horizon overtakes the run', async () => {
    cluster.write(10);
    cluster.onAsked = async (what, partition) => {
      if (what !== 'entries' || partition !== 1 || cluster.horizon > 0) return;
      cluster.write(5);
      await trimAndWrite();
    };
    const { from, until } = restorableTimeRange(await make());
    expect(Date.parse(until) - Date.parse(from)).toBe(20_000);
  });
});
