import { inflateRawSync } from 'node:zlib';
import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId, seededRandom } from '@metad/foundation';
import { openArchive, openNodeLog, openSnapshotStore, verifyDirectory } from '@metad/raft';
import { SimulatedDisk } from '@metad/raft/testing';
import { ManualClock } from '../../libs/client/src/testing/manual-clock.js';
import { eventually } from '../fixtures/eventually.js';
import { entriesFrom, readAll, runs } from './archive.suite.js';
import { cutDuring, ENDS } from './crash/power-cuts.js';
import { impatientClock } from './crash/storage-life.js';
import { entry, everything, snapshotAt, write } from './log-material.js';
import { streamed } from './snapshot-store.suite.js';
import { stillClock } from './still-clock.js';

const [p1, p2] = [1, 2].map(asPartitionId);
const SEGMENT_BYTES = 4096;
const directory = '/n1';

const newDisk = (seed = 1) => new SimulatedDisk({ clock: stillClock, seed });

async function open(disk, { clock = impatientClock, segmentBytes = SEGMENT_BYTES } = {}) {
  const where = { directory, clock, fileSystem: disk.mounted() };
  const archive = openArchive({ ...where, retention: 'keep' });
  const owner = { cluster: 'c', node: 'n1' };
  const log = await openNodeLog({ ...where, ...owner, segmentBytes, tailBytesMax: 200, archive });
  if (log.recovered().length === 0) for (const id of [p1, p2]) log.create(id, snapshotAt(0, 0));
  return { log, archive, snapshots: openSnapshotStore(where) };
}

/** Returns entries whose data names their partition and index, so that files can be searched. */
const marked = (partition, first, count) =>
  Array.from({ length: count }, (_, at) => entry(first + at, 1, `<${partition}:${first + at}>`));

async function append(log, partition, count) {
  const first = log.partition(partition).lastIndex() + 1;
  await log.append([write(partition, marked(partition, first, count))], true);
}

function textOf(disk, path) {
  const bytes = Buffer.from(disk.bytesOf(path));
  if (!path.endsWith('.arc')) return bytes.toString('latin1');
  let text = '';
  for (let at = 14; at < bytes.length; at += 12 + bytes.readUInt32LE(at)) {
    text += inflateRawSync(bytes.subarray(at + 12)).toString('latin1');
  }
  return text;
}

/** Returns the lowest entry index of a partition that appears in any file below `folder`. */
function lowestOnDisk(disk, partition, folder = directory) {
  const paths = disk.paths().filter((path) => path.startsWith(folder));
  const text = paths.map((path) => textOf(disk, path)).join();
  const found = [...text.matchAll(new RegExp(`<${partition}:(\\d+)>`, 'g'))];
  return found.reduce((lowest, match) => Math.min(lowest, Number(match[1])), Infinity);
}

function purge(log, partition, through) {
  const stored = log.partition(partition);
  log.compact(partition, snapshotAt(stored.lastIndex(), 1), asLogIndex(stored.firstIndex() - 1));
  return log.purge(partition, asLogIndex(through));
}

describe('purging the log', () => {
  it.each([1, 2, 3])('leaves no purged entry in any log file (seed %i)', async (seed) => {
    const random = seededRandom(seed);
    const disk = newDisk(seed);
    let { log } = await open(disk);
    for (let step = 0; step < 400; step += 1) {
      const id = random.below(2) === 0 ? p1 : p2;
      const stored = log.partition(id);
      const dice = random.below(40);
      const index =
        stored.firstIndex() + random.below(stored.lastIndex() - stored.firstIndex() + 2) - 1;
      if (dice < 30) await append(log, id, 1 + random.below(20));
      else if (dice < 37) log.compact(id, snapshotAt(stored.lastIndex(), 1), asLogIndex(index));
      else if (dice < 38) {
        await log.close();
        ({ log } = await open(disk));
      } else if (step > 100) {
        await purge(log, id, index);
        expect(lowestOnDisk(disk.synced(), id, '/n1/log')).toBeGreaterThan(index);
      }
    }
    for (const id of [p1, p2]) {
      const { first, entries } = everything(log.partition(id));
      expect(entries).toEqual(marked(id, first, entries.length));
    }
    await log.close();
  });

  it('removes old entries from reused segment files', async () => {
    const disk = newDisk();
    const { log } = await open(disk);
    for (let round = 1; round <= 60; round += 1) {
      await append(log, p1, 30);
      log.compact(p1, snapshotAt(round * 30, 1), asLogIndex(round * 30));
    }
    await eventually('the compaction ends', () => log.partition(p1).firstIndex() > 1800);
    expect(lowestOnDisk(disk, p1, '/n1/log')).toBeLessThan(1700);
    await purge(log, p1, 1700);
    expect(lowestOnDisk(disk, p1, '/n1/log')).toBeGreaterThan(1700);
    await log.close();
  });

  it('removes an uncommitted entry that was replaced, even if its index is higher', async () => {
    const disk = newDisk();
    const { log } = await open(disk);
    await append(log, p1, 5);
    await purge(log, p1, 5);
    await log.append([write(p1, [entry(6, 1, '<1:0>')])], true);
    await log.append([write(p1, [entry(6, 2)])], true);
    expect(lowestOnDisk(disk, p1)).toBe(0);
    await log.purge(p1, asLogIndex(5));
    expect(lowestOnDisk(disk, p1)).toBe(Infinity);
    await log.close();
  });

  it('skips a record whose entries are all compacted or truncated', async () => {
    const disk = newDisk();
    const { log } = await open(disk);
    await append(log, p1, 10);
    log.compact(p1, snapshotAt(5, 1), asLogIndex(0));
    const purged = log.purge(p1, asLogIndex(5));
    await log.append([write(p1, [entry(6, 2)])], true);
    await purged;
    expect(lowestOnDisk(disk, p1)).toBe(Infinity);
    expect(everything(log.partition(p1)).entries).toEqual([entry(6, 2)]);
    await log.close();
  });

  it('writes nothing if no file holds a purged entry', async () => {
    const disk = newDisk();
    const { log } = await open(disk, { clock: new ManualClock() });
    await append(log, p1, 10);
    await purge(log, p1, 5);
    const { steps } = disk;
    await log.purge(p1, asLogIndex(5));
    expect(disk.steps).toBe(steps);
    await log.close();
  });

  it('keeps disk use flat and copying bounded when it runs every second under load', async () => {
    const clock = new ManualClock();
    const disk = newDisk();
    const segmentBytes = 16 << 20;
    const { log } = await open(disk, { clock, segmentBytes });
    const text = 'x'.repeat(10_000);
    const purges = [];
    const used = new Set();
    const seconds = 40;
    for (let second = 1; second <= seconds; second += 1) {
      for (const id of [p1, p2]) {
        const entries = Array.from({ length: 30 }, (_, at) =>
          entry(second * 30 - 29 + at, 1, text),
        );
        await log.append([write(id, entries)], true);
        if (second > 8) purges.push(purge(log, id, (second - 8) * 30));
      }
      await clock.advance(1000);
      if (second > 10) used.add(Math.round(disk.usedBytes() / segmentBytes));
    }
    await clock.advance(10_000);
    await Promise.all(purges);
    expect([...used]).toEqual([3]);
    expect(log.stats().bytesWritten).toBeLessThan(2.1 * seconds * 60 * text.length);
    await log.close();
  });

  it('keeps copied entries readable while their write is waiting for a sync', async () => {
    const clock = new ManualClock();
    const disk = new SimulatedDisk({ clock, seed: 1 });
    const { log } = await open(disk, { clock });
    for (let round = 0; round < 20; round += 1) await append(log, p2, 20);
    await append(log, p1, 1);
    disk.syncMs = 1;
    let isPurged = false;
    const purged = purge(log, p1, 1).then(() => (isPurged = true));
    const appends = [];
    for (let step = 0; step < 1000 && !isPurged; step += 1) {
      appends.push(append(log, p1, 1));
      await clock.advance(1);
      expect(everything(log.partition(p2)).entries).toEqual(marked(p2, 1, 400));
    }
    disk.syncMs = 0;
    await clock.advance(1);
    await Promise.all([purged, ...appends]);
    await log.close();
  });

  it('fails on a full disk without stopping the log, and succeeds once there is space', async () => {
    const disk = newDisk();
    const { log } = await open(disk);
    disk.capacityBytes = disk.usedBytes();
    await append(log, p1, 10);
    await expect(purge(log, p1, 5)).rejects.toThrow('ENOSPC');
    expect(log.stats().cleaningFault).toContain('ENOSPC');
    await append(log, p1, 10);
    disk.capacityBytes = Infinity;
    await purge(log, p1, 5);
    expect([lowestOnDisk(disk, p1), log.stats().cleaningFault]).toEqual([6, null]);
    await log.close();
  });

  it('rejects a waiting request when the log is closed', async () => {
    const { log } = await open(newDisk(), { clock: new ManualClock() });
    await append(log, p1, 10);
    await purge(log, p1, 3);
    const waiting = purge(log, p1, 6).catch(String);
    await log.close();
    expect(await waiting).toContain('closed');
  });

  it('does not make a running compaction lose later entries', async () => {
    const { log, archive } = await open(newDisk(), { segmentBytes: 2 << 20 });
    const entries = Array.from({ length: 10 }, (_, at) => entry(at + 1, 1, 'x'.repeat(100_000)));
    await log.append([write(p1, entries)], true);
    log.compact(p1, snapshotAt(10, 1), asLogIndex(9));
    await new Promise((resolve) => setImmediate(resolve));
    await Promise.all([log.purge(p1, asLogIndex(7)), archive.removeThrough(p1, asLogIndex(7))]);
    await eventually('the compaction ends', () => log.partition(p1).firstIndex() === 10);
    expect(archive.ranges(p1)).toEqual([{ first: 8, last: 9 }]);
    await log.close();
  });

  it('still detects a disk rollback after the segments of earlier runs are purged', async () => {
    let disk = newDisk();
    let { log } = await open(disk);
    await append(log, p1, 10);
    const kept = log.mark();
    const copy = disk.clone(2);
    await append(log, p1, 1);
    const lost = log.mark();
    disk = copy;
    for (const through of [3, 6]) {
      ({ log } = await open(disk));
      await purge(log, p1, through);
      await log.close();
    }
    ({ log } = await open(disk));
    expect([log.hasLost(kept), log.hasLost(lost)]).toEqual([false, true]);
    await log.markAllCorrupt(lost, 'the disk was rolled back');
    await purge(log, p1, 9);
    await log.close();
    ({ log } = await open(disk));
    expect(log.hasLost(lost)).toBe(false);
    await log.close();
  });
});

describe('cutting an archive file', () => {
  const openOn = (fileSystem) =>
    openArchive({ directory, clock: stillClock, retention: 'keep', fileSystem });

  it('keeps the time of the file, and the entries that precede damage', async () => {
    const disk = newDisk();
    await openOn(disk).write(p1, runs(entriesFrom(1, 70)), 1234);
    const [path] = disk.paths();
    disk.flipBit(path, disk.bytesOf(path).length - 1, 0);
    await openOn(disk).removeThrough(p1, asLogIndex(10));
    expect(openOn(disk).files(p1)).toMatchObject([{ first: 11, last: 63, writtenAt: 1234 }]);
    expect(await readAll(openOn(disk), 11)).toEqual({ entries: entriesFrom(11, 53), fault: null });
  });

  it('deletes a file that is damaged before the index, and leftover temporary files', async () => {
    const disk = newDisk();
    await openOn(disk).write(p1, runs(entriesFrom(1, 70)));
    disk.flipBit(disk.paths()[0], 30, 0);
    disk.open('/n1/archive/p1.7.tmp', 'create').close();
    await openOn(disk).removeThrough(p1, asLogIndex(10));
    expect(disk.synced().paths()).toEqual([]);
  });

  it('deletes whole files on a full disk and keeps the file that cannot be cut', async () => {
    const disk = newDisk();
    const archive = openOn(disk);
    for (const first of [1, 41]) await archive.write(p1, runs(entriesFrom(first, 40)));
    disk.capacityBytes = 0;
    await expect(archive.removeThrough(p1, asLogIndex(50))).rejects.toThrow('ENOSPC');
    expect(disk.paths()).toHaveLength(1);
    expect((await readAll(archive, 51)).entries).toEqual(entriesFrom(51, 30));
  });
});

describe('trimming a data directory', () => {
  const HORIZONS = [25, 70];
  const LAST = 120;
  const image = (index) => streamed([Buffer.from(`<1:${index + 1}>`)]);

  async function fill(disk) {
    const { log, snapshots } = await open(disk);
    for (let round = 0; round < LAST / 10; round += 1) {
      for (const id of [p1, p2]) await append(log, id, 10);
    }
    for (const index of [5, 10, 110]) await snapshots.write(p1, snapshotAt(index, 1), image(index));
    snapshots.markDamaged(p1, asLogIndex(5), new Error('the snapshot is damaged'));
    log.compact(p1, snapshotAt(110, 1), asLogIndex(50));
    await eventually('the compaction ends', () => log.partition(p1).firstIndex() === 51);
    await log.close();
  }

  async function trim(disk, horizons) {
    const { log, archive, snapshots } = await open(disk);
    for (const horizon of horizons.map(asLogIndex)) {
      if (!snapshots.indexes(p1).includes(horizon)) {
        await snapshots.write(p1, snapshotAt(horizon, 1), image(horizon));
      }
      await snapshots.removeBefore(p1, horizon);
      await archive.removeThrough(p1, horizon);
      await log.purge(p1, horizon);
    }
    await log.close();
  }

  async function expectBaseAndLaterEntries(disk) {
    expect(await verifyDirectory({ directory, fileSystem: disk })).toMatchObject({ sound: true });
    const { log, archive, snapshots } = await open(disk);
    const base = snapshots.newestUpTo(p1, asLogIndex(100)).meta.index;
    const archived = (await readAll(archive, base + 1)).entries;
    const later = everything(log.partition(p1)).entries.filter(
      ({ index }) => index > base + archived.length,
    );
    expect([...archived, ...later]).toEqual(marked(p1, base + 1, LAST - base));
    expect(everything(log.partition(p2)).entries).toEqual(marked(p2, 1, LAST));
    await log.close();
  }

  it.each([ENDS[0], ENDS[1], ENDS[5]])(
    'loses nothing and can be completed if %s',
    async (_what, fate) => {
      const filled = newDisk();
      await fill(filled);
      expect(lowestOnDisk(filled, p1)).toBe(1);
      let step = 0;
      for (let isCut = true; isCut; step += 1) {
        const disk = filled.clone(step);
        isCut = (await cutDuring(disk, step, fate, () => trim(disk, HORIZONS))) !== null;
        await expectBaseAndLaterEntries(disk);
        await trim(disk, HORIZONS.slice(-1));
        disk.crash({ data: 'lost', names: 'lost' });
        expect(lowestOnDisk(disk, p1)).toBe(71);
        await expectBaseAndLaterEntries(disk);
      }
      expect(step).toBeGreaterThan(60);
    },
  );
});
