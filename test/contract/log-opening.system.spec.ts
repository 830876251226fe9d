import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId, asRaftTerm, type Clock } from '@metad/foundation';
import { SimulatedDisk } from '@metad/raft/testing';
import { ManualClock } from '../../libs/client/src/testing/manual-clock.js';
import { verifyLog } from '../../libs/raft/src/storage/wal/inspect/verify-log.js';
import { dumpLog } from '../../libs/raft/src/storage/wal/inspect/dump-log.js';
import { openNodeLog, type NodeLogOptions } from '../../libs/raft/src/storage/wal/open-node-log.js';
import { LogFailure, type NodeWriteAheadLog } from '../../libs/raft/src/storage/log-port.js';
import { pause } from '../fixtures/eventually.js';
import { entry, everything, snapshotAt, write } from './log-material.js';
import { stillClock } from './still-clock.js';

const p1 = asPartitionId(1);
const p2 = asPartitionId(2);
const segment = (number: number): string => `/n1/log/${String(number).padStart(12, '0')}.log`;

const open = (
  fileSystem: SimulatedDisk,
  more: Partial<NodeLogOptions> = {},
): Promise<NodeWriteAheadLog> =>
  openNodeLog({
    directory: '/n1',
    cluster: 'c',
    node: 'n1',
    clock: stillClock,
    fileSystem,
    segmentBytes: 1024,
    tailBytesMax: 0,
    ...more,
  });

/**
 * Creates a disk with several segments. Partition 1 appears in all of them, partition 2 only in the
 * first.
 */
async function livedIn(entries = 30): Promise<SimulatedDisk> {
  const disk = new SimulatedDisk({ clock: stillClock, seed: 1 });
  const log = await open(disk);
  log.create(p1, snapshotAt(0, 0));
  log.create(p2, snapshotAt(0, 0));
  await log.append([write(p2, [entry(1, 1)])], true);
  for (let index = 1; index <= entries; index += 1) {
    await log.append([write(p1, [entry(index, 1, 'x'.repeat(60))])], true);
  }
  await log.close();
  return disk;
}

const look = (fileSystem: SimulatedDisk) => verifyLog({ directory: '/n1', fileSystem });

describe('opening a data directory', () => {
  it('rejects the directory of another cluster or node, and names the mismatch', async () => {
    const disk = await livedIn();
    await expect(open(disk, { cluster: 'x' })).rejects.toMatchObject({ code: 'OTHER_CLUSTER' });
    await expect(open(disk, { node: 'n2' })).rejects.toThrow('belongs to node n1, not n2');
    const paths = disk.paths();
    const log = await open(disk);
    await log.close();
    expect(disk.paths().length).toBeGreaterThanOrEqual(paths.length - 2);
  });

  it('rejects a second process while the first is running, and takes over from a dead one', async () => {
    const disk = await livedIn();
    const first = await open(disk);
    await expect(open(disk)).rejects.toThrow('in use');
    await first.close();
    const second = await open(disk);
    disk.kill();
    const third = await open(disk);
    await third.close();
    await second.close().catch(() => undefined);
  });

  it('rewrites a damaged copy of the stamp, and rejects a log without any stamp', async () => {
    const disk = await livedIn();
    disk.flipBit('/n1/metad.stamp', 5, 1);
    const log = await open(disk);
    expect(log.report().findings).toEqual(['a damaged copy of the stamp was rewritten']);
    await log.close();
    disk.remove('/n1/metad.stamp');
    disk.remove('/n1/metad.stamp.copy');
    await expect(open(disk)).rejects.toMatchObject({ code: 'NO_STAMP' });
  });

  it('reports an empty directory as fresh, so that a node that lost its disk does not vote', async () => {
    const disk = new SimulatedDisk({ clock: stillClock, seed: 1 });
    expect((await open(disk)).report().fresh).toBe(true);
  });

  it('rejects a stamped directory whose log is missing, because the node may have voted', async () => {
    const disk = await livedIn();
    for (const path of disk.paths()) if (path.includes('/log/')) disk.remove(path);
    const { steps } = disk;
    await expect(open(disk)).rejects.toMatchObject({ code: 'LOG_LOST' });
    expect(() => look(disk)).toThrow('its log is gone');
    expect(disk.steps).toBe(steps);
  });

  it('initializes an empty directory however often initialization was interrupted', async () => {
    const disk = new SimulatedDisk({ clock: stillClock, seed: 1 });
    for (let step = 0, wasCut = true; wasCut; step += 1) {
      disk.cutPowerAfter(step);
      const opened = await open(disk).catch((fault: unknown) => fault);
      wasCut = disk.cutDuring !== null;
      if (!wasCut) expect(opened).not.toBeInstanceOf(Error);
      disk.crash();
    }
    for (let opening = 0; opening < 2; opening += 1) {
      const log = await open(disk);
      expect(log.recovered()).toEqual([]);
      disk.kill();
    }
  });

  it('removes a partially created segment', async () => {
    const disk = await livedIn();
    const numbers = look(disk).segments.length;
    const half = disk.open(segment(numbers + 1), 'create');
    half.write(new Uint8Array(10).fill(9), 0);
    expect(look(disk).actions.join()).toContain('which holds nothing acknowledged');
    const log = await open(disk);
    expect(log.recovered().map((found) => found.state)).toEqual(['sound', 'sound']);
    expect(log.partition(p1).lastIndex()).toBe(30);
    await log.close();
  });

  it('detects a missing middle segment and marks the partitions that may be affected', async () => {
    const disk = await livedIn();
    disk.remove(segment(3));
    for (let opening = 0; opening < 2; opening += 1) {
      const log = await open(disk);
      const [one, two] = log.recovered();
      expect(one).toMatchObject({ state: 'corrupt', hardState: { vote: null } });
      expect(one?.reason).toContain('missing');
      // Partition 2 wrote nothing after the missing segment, so a loss cannot be ruled out.
      expect(two?.state).toBe('corrupt');
      const kept = everything(log.partition(p1)).entries;
      expect(kept.length).toBeGreaterThan(3);
      expect(kept.map((found) => found.index)).toEqual(kept.map((_, at) => at + 1));
      if (opening === 0) {
        expect(log.report().unattributed).toBe(true);
        log.create(asPartitionId(20), snapshotAt(0, 0));
      }
      expect(log.damageOf(asPartitionId(20))).toContain('lost');
      await log.close();
    }
  });

  it('detects that the newest segment is missing from the preallocated segment after it', async () => {
    const disk = await livedIn();
    const numbers = look(disk).segments.length;
    disk.remove(segment(numbers));
    const log = await open(disk);
    expect(log.recovered().map((found) => found.state)).toEqual(['corrupt', 'corrupt']);
    await log.close();
  });

  it('lets a partition be recreated when its start was lost with the oldest segment', async () => {
    const disk = await livedIn();
    disk.remove(segment(1));
    expect(look(disk).partitions[0]?.reason).toContain('beginning');
    const log = await open(disk);
    expect(log.recovered().map((found) => found.partition)).not.toContain(p1);
    log.create(p1, snapshotAt(0, 0));
    expect(log.damageOf(p1)).toContain('lost');
    await log.heal(p1, { term: asRaftTerm(9), vote: null, commit: asLogIndex(0) });
    await log.close();
    const again = await open(disk);
    expect(again.recovered()[0]).toMatchObject({ partition: 1, state: 'sound' });
    await again.close();
  });

  it('keeps a partition sound when a later record shows that it lost nothing', async () => {
    const disk = await livedIn();
    const log = await open(disk);
    await log.append([write(p2, [entry(2, 1)])], true);
    await log.close();
    disk.remove(segment(3));
    const again = await open(disk);
    expect(again.damageOf(p1)).toContain('missing');
    expect(again.damageOf(p2)).toBe(null);
    expect(again.partition(p2).lastIndex()).toBe(2);
    await again.close();
  });

  it('truncates a torn tail that was never acknowledged', async () => {
    const disk = await livedIn();
    const log = await open(disk);
    await log.append([write(p1, [entry(31, 1)])], true);
    await log.append([write(p1, [entry(32, 1, 'y'.repeat(300))])], false);
    disk.kill();
    flip(disk, 'yyyy');
    const again = await open(disk);
    expect(again.report()).toMatchObject({ unattributed: false, cutBytes: expect.any(Number) });
    expect(again.report().findings.join()).toContain('a torn tail');
    expect(again.recovered().map((found) => found.state)).toEqual(['sound', 'sound']);
    expect(again.partition(p1).lastIndex()).toBe(31);
    await again.close();
  });
});

/** Flips a bit in the last occurrence of `letters` on the disk. */
function flip(disk: SimulatedDisk, letters: string): void {
  const placeIn = (name: string): number => Buffer.from(disk.bytesOf(name)).lastIndexOf(letters);
  const path = disk.paths().findLast((name) => placeIn(name) >= 0) ?? '';
  disk.flipBit(path, placeIn(path), 0);
}

describe('the newest acknowledged batch', () => {
  /**
   * Writes two batches and kills the process. `clock` decides whether the log's idle timer fires
   * first.
   */
  async function died(clock: Clock): Promise<SimulatedDisk> {
    const disk = await livedIn();
    const log = await open(disk, { clock });
    await log.append([write(p1, [entry(31, 1)])], true);
    await log.append([write(p1, [entry(32, 1, 'y'.repeat(300))])], true);
    await new Promise((resolve) => setImmediate(resolve));
    disk.kill();
    return disk;
  }
  const noTime = { ...stillClock, after: () => () => undefined };

  it('is reported as corrupt when damaged after the log has been idle briefly', async () => {
    const disk = await died(stillClock);
    flip(disk, 'yyyy');
    expect(look(disk)).toMatchObject({ sound: false, partitions: [{ state: 'corrupt' }, {}] });
    for (let opening = 0; opening < 3; opening += 1) {
      const log = await open(disk);
      expect(log.recovered()).toMatchObject([
        { partition: 1, state: 'corrupt', hardState: { vote: null } },
        { partition: 2, state: 'sound' },
      ]);
      expect(log.partition(p1).lastIndex()).toBe(31);
      if (opening === 2) {
        await log.append([write(p1, [entry(32, 2)])], true);
        await log.heal(p1, { term: asRaftTerm(2), vote: null, commit: asLogIndex(32) });
      }
      disk.kill();
    }
    const healed = await open(disk);
    expect(healed.recovered().map((found) => found.state)).toEqual(['sound', 'sound']);
    expect(healed.partition(p1).lastIndex()).toBe(32);
  });

  it('is treated as a torn write when damaged before the log was idle', async () => {
    const disk = await died(noTime);
    flip(disk, 'yyyy');
    const log = await open(disk);
    expect(log.recovered().map((found) => found.state)).toEqual(['sound', 'sound']);
    expect(log.partition(p1).lastIndex()).toBe(31);
  });

  it('is reported as corrupt when damaged after a restart, even one without writes', async () => {
    const disk = await died(noTime);
    const log = await open(disk);
    expect(log.partition(p1).lastIndex()).toBe(32);
    disk.kill();
    flip(disk, 'yyyy');
    const again = await open(disk);
    expect(again.damageOf(p1)).toContain('damaged');
    expect(again.damageOf(p2)).toBe(null);
  });

  it('is reported as lost when its whole segment is zeroed', async () => {
    const disk = await died(noTime);
    const newest = disk.paths().findLast((name) => disk.bytesOf(name)[0] === 0x4d) ?? '';
    disk.open(newest, 'write').write(new Uint8Array(disk.bytesOf(newest).length), 0);
    for (let opening = 0; opening < 2; opening += 1) {
      const log = await open(disk);
      expect(log.recovered().map((found) => found.state)).toEqual(['corrupt', 'corrupt']);
      disk.kill();
    }
  });
});

describe('a log that cannot be written', () => {
  it.each(['write', 'sync'])('fails permanently after one failed %s', async (what) => {
    const disk = await livedIn();
    const log = await open(disk);
    if (what === 'write') disk.failNextWrites(1);
    else disk.failNextSyncs(9);
    await expect(log.append([write(p1, [entry(31, 1)])], true)).rejects.toThrow('EIO');
    await expect(log.append([write(p1, [entry(32, 1)])], true)).rejects.toThrow(LogFailure);
    disk.crash();
    const again = await open(disk);
    expect(again.recovered().map((found) => found.state)).toEqual(['sound', 'sound']);
    expect(again.partition(p1).lastIndex()).toBe(30);
  });

  it('reports full storage at its size limit, and recovers after compaction', async () => {
    const disk = await livedIn();
    let now = 0;
    const clock = { ...stillClock, monotonic: () => now };
    const log = await open(disk, { clock, disk: { logBytesMax: 12_000 } });
    expect(log.isStorageFull()).toBe(false);
    for (let index = 31; index <= 90; index += 1) {
      await log.append([write(p1, [entry(index, 1, 'x'.repeat(120))])], true);
    }
    now += 1000;
    expect(log.stats().storageFull).toBe(true);
    log.compact(p1, snapshotAt(89, 1), asLogIndex(89));
    for (let index = 91; index < 120; index += 1) {
      await log.append([write(p1, [entry(index, 1)])], true);
      await new Promise((done) => setImmediate(done));
    }
    now += 1000;
    expect(log.isStorageFull()).toBe(false);
    await log.close();
  });

  describe('with an idle partition that fills an old segment', () => {
    const segmentBytes = 8192;
    const text = 'x'.repeat(400);
    const idle = Array.from({ length: 11 }, (_, at) => entry(at + 1, 1, text));

    /** Returns a log that must copy the entries of p2 as soon as p1 is compacted up to `last`. */
    async function crowded(fillers: number) {
      const disk = new SimulatedDisk({ clock: stillClock, seed: 1 });
      const clock = new ManualClock();
      const log = await open(disk, { segmentBytes, clock });
      for (const partition of [p1, p2]) log.create(partition, snapshotAt(0, 0));
      for (const one of idle) await log.append([write(p2, [one])], true);
      let last = 0;
      const append = () => log.append([write(p1, [entry((last += 1), 1, text)])], true);
      while (log.stats().segments < 9) await append();
      await pause(0);
      disk.capacityBytes = disk.usedBytes();
      while (log.stats().segments < 10) await append();
      for (let left = fillers; left > 0; left -= 1) await append();
      const compact = async () => {
        log.compact(p1, snapshotAt(last, 1), asLogIndex(last));
        await pause(0);
      };
      const wait = () => clock.advance(1_000);
      return { disk, log, append, compact, wait };
    }

    it('postpones the copy while the disk has no room for it', async () => {
      const { disk, log, append, compact, wait } = await crowded(9);
      await compact();
      await append();
      expect([disk.paths().includes(segment(1)), log.stats().cleaningFault]).toEqual([true, null]);
      disk.capacityBytes = Infinity;
      await wait();
      expect(disk.paths()).not.toContain(segment(1));
      expect(everything(log.partition(p2)).entries).toEqual(idle);
      await log.close();
    });

    it('leaves reserved space to the commands', async () => {
      const { disk, log, compact, wait } = await crowded(0);
      const commands = Array.from({ length: 10 }, () => Buffer.from(text));
      expect([log.reserve(commands, false), log.diskSpace()]).toEqual([true, 'low']);
      await compact();
      expect(disk.paths()).toContain(segment(1));
      log.releaseReserved();
      await wait();
      expect(disk.paths()).not.toContain(segment(1));
      await log.close();
    });

    it('stops the copy when other writes take its space', async () => {
      const { log, append, compact } = await crowded(0);
      await Promise.all([compact(), ...Array.from({ length: 10 }, append)]);
      await append();
      expect(everything(log.partition(p2)).entries).toEqual(idle);
      await log.close();
    });
  });

  it('does not let one idle partition retain old segments forever', async () => {
    const disk = await livedIn(5);
    const log = await open(disk);
    for (let index = 6; index <= 300; index += 1) {
      await log.append([write(p1, [entry(index, 1, 'x'.repeat(60))])], true);
      if (index % 20 === 0) log.compact(p1, snapshotAt(index, 1), asLogIndex(index - 5));
      await new Promise((done) => setImmediate(done));
    }
    expect(log.stats().segments).toBeLessThan(12);
    expect(disk.paths()).not.toContain(segment(1));
    expect(log.stats().cleaningFault).toBe(null);
    await log.close();
    const again = await open(disk);
    expect(everything(again.partition(p2)).entries).toEqual([entry(1, 1)]);
    expect(again.partition(p1).lastIndex()).toBe(300);
    await again.close();
  });
});

describe('inspecting a log offline', () => {
  it('reports what recovery would do, and changes nothing', async () => {
    const disk = await livedIn();
    const before = disk.steps;
    const verdict = look(disk);
    expect(verdict).toMatchObject({ cluster: 'c', node: 'n1', sound: true, findings: [] });
    expect(verdict.partitions).toMatchObject([
      { partition: 1, state: 'sound', firstIndex: 1, lastIndex: 30 },
      { partition: 2, state: 'sound', firstIndex: 1, lastIndex: 1 },
    ]);
    disk.flipBit(segment(2), 300, 2);
    const worse = look(disk);
    expect(worse.sound).toBe(false);
    expect(worse.actions.join('\n')).toContain('refuse partition 1 until refilled');
    expect(disk.steps).toBe(before);
  });

  it('dumps every record with its entries', async () => {
    const disk = await livedIn();
    const options = { directory: '/n1', fileSystem: disk, partition: p1 };
    const records = [...dumpLog(options)];
    expect(records[0]).toMatchObject({ type: 'standing', sequence: 1, sound: true });
    const entries = records.flatMap((record) => record.entries ?? []);
    expect(entries.map((found) => found.index)).toEqual(entries.map((_, at) => at + 1));
    expect(entries).toHaveLength(30);
    const hurt = records[4] as (typeof records)[0];
    disk.flipBit(`/n1/log/${hurt.file}`, hurt.offset + 50, 1);
    expect([...dumpLog(options)].filter((record) => !record.sound)).toHaveLength(1);
  });

  it('rejects a directory that is not a data directory', () => {
    const disk = new SimulatedDisk({ clock: stillClock, seed: 1 });
    expect(() => look(disk)).toThrow('no readable stamp');
  });
});

describe('the lock of a real directory', () => {
  it('is taken over only from a process that no longer exists', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'metad-lock-'));
    const options = { directory, cluster: 'c', node: 'n1', clock: stillClock, segmentBytes: 4096 };
    const first = await openNodeLog(options);
    await expect(openNodeLog(options)).rejects.toThrow(`in use by process ${process.pid}`);
    const held = JSON.parse(await readFile(join(directory, 'lock'), 'utf8')) as object;
    await first.close();
    await writeFile(join(directory, 'lock'), JSON.stringify({ ...held, pid: 2 ** 22 + 1 }));
    const second = await openNodeLog(options);
    second.create(p1, snapshotAt(0, 0));
    await second.append(
      [write(p1, [], { term: asRaftTerm(1), vote: null, commit: asLogIndex(0) })],
      true,
    );
    await second.close();
    await writeFile(join(directory, 'lock'), JSON.stringify({ ...held, started: '1' }));
    const third = await openNodeLog(options);
    await third.close();
    await rm(directory, { recursive: true });
  });
});
