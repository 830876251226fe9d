import { beforeEach, describe, expect, it } from '@jest/globals';
import { SimulatedDisk } from '@metad/raft/testing';
import { openBackup } from '../read/open-backup.js';
import { verifyBackup } from '../read/verify-backup.js';
import { MemoryCluster } from '../testing/memory-cluster.js';
import { makeBackup, type MakingOptions } from './make-backup.js';

const directory = '/backups/prod';
let cluster: MemoryCluster;
let disk: SimulatedDisk;

beforeEach(() => {
  cluster = new MemoryCluster();
  disk = new SimulatedDisk({ clock: cluster.clock, seed: 1 });
});

const make = (options: Partial<MakingOptions> = {}) =>
  makeBackup({ directory, source: cluster, clock: cluster.clock, fileSystem: disk, ...options });
const verify = () =>
  verifyBackup(directory, { fileSystem: disk, clock: cluster.clock, withReplay: true });
const iso = (time: number): string => new Date(time).toISOString();

describe('a backup', () => {
  it('has all history and the newest snapshot, and replays to the same state', async () => {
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

  it('is gone on with, and its many small files become few', async () => {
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

  it('begins at a snapshot where nobody has older entries, or is to have none', async () => {
    cluster.write(80);
    await cluster.snapshot();
    cluster.write(20);
    cluster.firstHeld.set(1, 61);
    const made = await make();
    expect(made.partitions[1]).toMatchObject({ last: 100, from: iso(cluster.log.now - 19_000) });
    cluster.firstHeld.clear();
    const short = await make({ directory: '/backups/short', withHistory: false });
    expect(short.partitions[1]).toEqual(made.partitions[1]);
    cluster.write(5);
    expect((await make()).partitions[1]?.from).toBe(made.partitions[1]?.from);
    await verify();
  });

  it('begins anew behind entries that left the cluster before it was gone on with', async () => {
    cluster.write(10);
    await make();
    cluster.write(50);
    await cluster.snapshot();
    cluster.firstHeld.set(1, 41);
    cluster.write(5);
    const { partitions } = await make();
    expect(partitions[1]).toMatchObject({ last: 65, from: iso(cluster.log.now - 4_000) });
    await verify();
  });

  it('looks again when a snapshot is pruned while it is read, and gives up one day', async () => {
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

  it('takes newer snapshots now and then', async () => {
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

  it('is refused in the folder of another cluster, of another history, of a node', async () => {
    cluster.write(1);
    await make();
    const { facts } = cluster;
    cluster.facts = { ...facts, clusterId: 'c2' };
    await expect(make()).rejects.toThrow(
      /is a backup of cluster metad \(c1\), not of metad \(c2\)/,
    );
    cluster.facts = { ...facts, incarnation: 'i2' };
    await expect(make()).rejects.toThrow(/before cluster metad was restored/);
    disk.open('/data/n1/identity', 'create').close();
    await expect(make({ directory: '/data/n1' })).rejects.toThrow(
      /holds identity and is no backup/,
    );
    disk.lock(directory);
    await expect(make()).rejects.toThrow(/in use/);
  });
});

describe('the last backup', () => {
  it('stays whole when the disk is full', async () => {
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

  it('stays whole wherever power is cut, and the next run goes on', async () => {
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
