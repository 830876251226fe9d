import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { openArchive, openNodeLog } from '@metad/raft';
import { SimulatedDisk } from '@metad/raft/testing';
import { eventually } from '../fixtures/eventually.js';
import { entriesFrom, readAll, runs } from './archive.suite.js';
import { snapshotAt, write } from './log-material.js';
import { stillClock } from './still-clock.js';

const p1 = asPartitionId(1);

function createStorage() {
  const time = { now: 1_000 };
  const clock = { ...stillClock, now: () => time.now };
  const disk = new SimulatedDisk({ clock, seed: 1 });
  const where = { directory: '/n1', clock, fileSystem: disk };
  const archive = openArchive({ ...where, retention: 500 });
  const options = { ...where, cluster: 'c', node: 'n1', segmentBytes: 4_096, archive };
  // Deleting the log's spare segment must not make room for another.
  const fillDisk = () => (disk.capacityBytes = disk.usedBytes() - options.segmentBytes);
  return { time, archive, options, fillDisk };
}

describe('an archive with a retention period', () => {
  it('is pruned before the log allocates space, but not in the directory of another node', async () => {
    const { time, archive, options, fillDisk } = createStorage();
    const log = await openNodeLog(options);
    log.create(p1, snapshotAt(0, 0));
    await log.close();
    await archive.write(p1, runs(entriesFrom(1, 5_000)));
    time.now += 1_000;
    fillDisk();
    const freeSpace = () => archive.prune();
    await expect(openNodeLog({ ...options, node: 'n2', freeSpace })).rejects.toThrow('n1');
    await expect(openNodeLog(options)).rejects.toThrow();
    expect(archive.stats().files).toBe(1);
    await (await openNodeLog({ ...options, freeSpace })).close();
    expect(archive.stats().files).toBe(0);
  });

  it('is not pruned by compaction, because the node must write a base first', async () => {
    const { time, archive, options } = createStorage();
    const log = await openNodeLog(options);
    log.create(p1, snapshotAt(50, 1));
    await archive.write(p1, runs(entriesFrom(1, 50)));
    await log.append([write(p1, entriesFrom(51, 20))], true);
    time.now += 1_000;
    log.compact(p1, snapshotAt(70, 5), asLogIndex(60));
    await eventually('the compaction ends', () => log.partition(p1).firstIndex() > 51);
    expect(archive.ranges(p1)).toEqual([{ first: 1, last: 60 }]);
    await log.close();
  });

  it('reports a gap if a file is pruned during a read', async () => {
    const { time, archive } = createStorage();
    for (const first of [1, 8]) await archive.write(p1, runs(entriesFrom(first, 7)));
    time.now += 1_000;
    await archive.write(p1, runs(entriesFrom(15, 7)));
    const reading = archive.read(p1, asLogIndex(1));
    await reading.next();
    await archive.prune();
    await expect(reading.next()).rejects.toMatchObject({ missing: 8, available: 15 });
  });
});

describe('compaction', () => {
  it('archives entries although later ones are in the archive already', async () => {
    const { archive, options } = createStorage();
    const log = await openNodeLog(options);
    log.create(p1, snapshotAt(0, 0));
    await archive.write(p1, runs(entriesFrom(51, 50)));
    await log.append([write(p1, entriesFrom(1, 60))], true);
    log.compact(p1, snapshotAt(60, 4), asLogIndex(50));
    await eventually('the compaction ends', () => log.partition(p1).firstIndex() > 1);
    expect(await readAll(archive, 1)).toEqual({ entries: entriesFrom(1, 100), fault: null });
    await log.close();
  });
});
