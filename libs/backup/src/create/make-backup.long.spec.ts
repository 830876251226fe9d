import { Readable } from 'node:stream';
import { beforeEach, describe, expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { asLogIndex, asPartitionId, delay } from '@metad/foundation';
import { SimulatedDisk } from '@metad/raft/testing';
import { openBackup } from '../read/open-backup.js';
import { verifyBackup } from '../read/verify-backup.js';
import { InMemoryBackupSource } from '../testing/in-memory-backup-source.js';
import { makeBackup, type MakeBackupOptions } from './make-backup.js';

const directory = '/backups/prod';
let cluster: InMemoryBackupSource;
let disk: SimulatedDisk;

beforeEach(() => {
  cluster = new InMemoryBackupSource();
  disk = new SimulatedDisk({ clock: cluster.clock, seed: 1 });
});

const make = (options: Partial<MakeBackupOptions> = {}) =>
  makeBackup({ directory, source: cluster, clock: cluster.clock, fileSystem: disk, ...options });
const verify = () =>
  verifyBackup(directory, { fileSystem: disk, clock: cluster.clock, withReplay: true });
const iso = (time: number): string => new Date(time).toISOString();

describe('a backup', () => {
  it('contains the full history and the latest snapshot, and replays to the same state', async () => {
    cluster.write(120);
    await cluster.snapshot();
    const began = cluster.log.now - 120_000;
    cluster.write(30);
    const { partitions, files } = await make();
    expect(partitions[1]).toEqual({
      partition: 1,
      last: 150,
      from: iso(began),
      until: iso(cluster.log.now),
    });
    expect(Object.keys(files)).toContain('snapshots/p1.000000000000120.snap');
    await expect(verify()).resolves.toMatchObject({ partitions });
  });

  it('requests the chunks of a distant snapshot ahead, however many a reply has', async () => {
    cluster.write(120);
    await cluster.snapshot();
    const partition = asPartitionId(1);
    const { meta } = cluster.snapshots.latest(partition)!;
    const chunks: Uint8Array[] = [];
    for await (const chunk of cluster.snapshots.read(partition, meta.index)) {
      for (let at = 0; at < chunk.length; at += 100) chunks.push(chunk.subarray(at, at + 100));
    }
    await cluster.snapshots.write(partition, meta, Readable.from(chunks));
    const clock = new ManualClock();
    const requests = { open: 0, openMax: 0 };
    cluster.chunks = async (asked, index, first) => {
      if (asked !== partition)
        return [(await cluster.snapshots.readChunk(asked, asLogIndex(index), first))!];
      requests.openMax = Math.max(requests.openMax, (requests.open += 1));
      await delay(clock, 150);
      requests.open -= 1;
      return chunks.slice(first, first + 1 + (first % 5));
    };
    let isDone = false;
    const made = make({
      clock: {
        ...cluster.clock,
        monotonic: () => clock.monotonic(),
        after: (ms, callback) => clock.after(ms, callback),
      },
    }).finally(() => (isDone = true));
    while (!isDone) await clock.advance(150);
    await made;
    expect(requests.openMax).toBeGreaterThan(4);
    await verify();
  });

  it('can be updated, and merges its small files', async () => {
    for (let round = 0; round < 100; round += 1) {
      cluster.write(1);
      await make();
    }
    const { manifest } = await openBackup(directory, { fileSystem: disk });
    expect(manifest.partitions[1]?.last).toBe(100);
    expect(Object.keys(manifest.files).length).toBeLessThan(15);
    expect(disk.list(`${directory}/archive`).length).toBeLessThan(15);
    await verify();
  });

  it('starts at a snapshot if older entries are unavailable or not requested', async () => {
    cluster.write(80);
    await cluster.snapshot();
    cluster.write(20);
    cluster.firstHeld.set(1, 61);
    const made = await make();
    expect(made.partitions[1]).toMatchObject({ last: 100, from: iso(cluster.log.now - 20_000) });
    cluster.firstHeld.clear();
    const short = await make({ directory: '/backups/short', withHistory: false });
    expect(short.partitions[1]).toEqual(made.partitions[1]);
    cluster.write(5);
    expect((await make()).partitions[1]?.from).toBe(made.partitions[1]?.from);
    await verify();
  });

  it('restarts from a snapshot if entries were deleted before the next update', async () => {
    cluster.write(10);
    await make();
    cluster.write(50);
    await cluster.snapshot();
    cluster.firstHeld.set(1, 41);
    cluster.write(5);
    const { partitions } = await make();
    expect(partitions[1]).toMatchObject({ last: 65, from: iso(cluster.log.now - 5_000) });
    await verify();
  });

  it('retries a limited number of times if a snapshot is pruned during the read', async () => {
    cluster.write(100);
    await cluster.snapshot();
    let asked = 0;
    cluster.onAsked = async (what) => {
      if (what !== 'chunks' || asked++ > 3) return;
      cluster.write(1);
      await cluster.snapshot();
    };
    await make();
    await verify();
    cluster.onAsked = (what) => {
      if (what === 'entries') cluster.firstHeld.set(1, cluster.log.entries.length + 1);
    };
    cluster.write(100);
    await expect(make()).rejects.toMatchObject({ code: 'BACKUP_INCOMPLETE' });
    await verify();
  });

  it('copies entries of a feature level that this release does not support', async () => {
    cluster.write(3);
    // The in-memory source decodes the last entry itself.
    for (const { data } of cluster.log.entries.slice(0, -1)) data[2] = 99;
    cluster.facts = { ...cluster.facts, featureLevel: 99 };
    expect((await make()).partitions[1]?.last).toBe(3);
  });

  it.each(['cluster.json', 'locksmith.txt'])(
    'rejects a directory with a foreign %s',
    async (name) => {
      disk.open(`${directory}/${name}`, 'create').close();
      await expect(make()).rejects.toMatchObject({ code: 'BACKUP_FOREIGN' });
    },
  );

  it('leaves foreign files in its folders', async () => {
    await make();
    disk.open(`${directory}/archive/notes.txt`, 'create').close();
    await make();
    expect(disk.list(`${directory}/archive`)).toContain('notes.txt');
  });

  it('fetches newer snapshots periodically', async () => {
    for (let round = 0; round < 30; round += 1) {
      cluster.write(10);
      await cluster.snapshot();
      await make({ snapshotEntries: 20 });
    }
    const snapshots = disk.list(`${directory}/snapshots`).filter((name) => name.startsWith('p1.'));
    expect(snapshots.length).toBeGreaterThan(2);
    expect(Number(snapshots.at(-1)?.split('.')[1])).toBeGreaterThan(80);
    await verify();
  });

  it('rejects the directory of another cluster, another incarnation or a node', async () => {
    cluster.write(1);
    await make();
    const { facts } = cluster;
    cluster.facts = { ...facts, clusterId: 'c2' };
    await expect(make()).rejects.toThrow(
      /is a backup of cluster metad \(c1\), not of metad \(c2\)/,
    );
    cluster.facts = { ...facts, incarnation: 'i2' };
    const ofFounded = await make().catch((error) => error.message);
    expect(ofFounded).toMatch(/another incarnation.*`metad restore`.*another directory/);
    expect(ofFounded).not.toContain('was restored');
    cluster.facts = { ...facts, incarnation: '019b76daa800aaaaaa000000' };
    await expect(make()).rejects.toThrow(/before cluster metad was restored/);
    disk.open('/data/n1/identity', 'create').close();
    await expect(make({ directory: '/data/n1' })).rejects.toThrow(
      /contains identity and is not a backup/,
    );
    disk.lock(directory);
    await expect(make()).rejects.toThrow(/in use/);
  });
});

describe('the previous backup', () => {
  it('stays intact when the disk is full', async () => {
    cluster.write(50);
    const before = await make();
    cluster.write(5_000);
    await cluster.snapshot();
    disk.capacityBytes = 60_000;
    await expect(make()).rejects.toMatchObject({ code: 'ENOSPC' });
    expect((await verify()).partitions).toEqual(before.partitions);
    disk.capacityBytes = Infinity;
    expect((await make()).partitions[1]?.last).toBe(5_050);
    await verify();
  });

  it('stays intact after a power failure at any point, and the next run continues', async () => {
    cluster.write(40);
    await make();
    cluster.write(40);
    await cluster.snapshot();
    const before = disk.clone(1);
    const { steps } = disk;
    await make({ snapshotEntries: 1 });
    const boundaries = disk.steps - steps;
    expect(boundaries).toBeGreaterThan(20);
    for (let cut = 0; cut < boundaries; cut += 1) {
      disk = before.clone(cut);
      disk.cutPowerAfter(cut);
      await expect(make({ snapshotEntries: 1 })).rejects.toThrow();
      disk.crash();
      expect([40, 80]).toContain((await verify()).partitions[1]?.last);
      expect((await make()).partitions[1]?.last).toBe(80);
      await verify();
    }
  });
});
