import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asNodeName, asPartitionId, asRaftTerm, seededRandom } from '@metad/foundation';
import {
  createRaftNode,
  dumpLog,
  openArchive,
  openNodeLog,
  openSnapshotStore,
  verifyDirectory,
} from '@metad/raft';
import { MemoryNetwork, SimulatedDisk } from '@metad/raft/testing';
import { eventually } from '../fixtures/eventually.js';
import { ListMachine } from '../integration/raft/list-machine.js';
import { cutDuring, ENDS } from './crash/power-cuts.js';
import { impatientClock } from './crash/storage-life.js';
import { entry, everything, snapshotAt, write } from './log-material.js';
import { streamed } from './snapshot-store.suite.js';
import { stillClock } from './still-clock.js';

// These tests delete partition 1 from a node on a simulated disk. The node's timer never fires, so
// only the deletion writes to the disk.

const [p1, p2] = [1, 2].map(asPartitionId);
const directory = '/n1';
const self = asNodeName('n1');
const LAST = 60;
const SETTLED = asLogIndex(LAST + 10);
const hardState = { term: asRaftTerm(4), vote: asNodeName('n2'), commit: asLogIndex(LAST) };
const tombstone = { partition: 1, hardState: { ...hardState, commit: 0 }, damage: null };
const stoppedClock = { ...stillClock, after: () => () => undefined };

async function openStores(disk) {
  const where = { directory, clock: impatientClock, fileSystem: disk.mounted() };
  const archive = openArchive({ ...where, retention: 'keep' });
  const sizes = { segmentBytes: 4096, tailBytesMax: 200 };
  const log = await openNodeLog({ ...where, ...sizes, cluster: 'c', node: self, archive });
  return { log, archive, snapshots: openSnapshotStore(where) };
}

async function openNode(disk) {
  const { log, snapshots } = await openStores(disk);
  const node = createRaftNode({
    self,
    log,
    snapshots,
    transport: new MemoryNetwork(stoppedClock).transport(self),
    stateMachine: () => new ListMachine(),
    clock: stoppedClock,
    random: seededRandom(1),
    turns: { next: () => undefined },
    onFatal: () => undefined,
  });
  return { node, log, snapshots };
}

const marked = (partition, first, count) =>
  Array.from({ length: count }, (_, at) => entry(first + at, 1, `<${partition}:${first + at}>`));

/** Returns a disk on which both partitions have entries, snapshots and archive files. */
async function filledDisk() {
  const disk = new SimulatedDisk({ clock: stillClock, seed: 1 });
  const { log, snapshots } = await openStores(disk);
  for (const id of [p1, p2]) log.create(id, snapshotAt(0, 0));
  for (let first = 1; first < LAST; first += 5) {
    for (const id of [p1, p2]) await log.append([write(id, marked(id, first, 5))], true);
  }
  for (const id of [p1, p2]) {
    await log.append([write(id, [], hardState)], true);
    for (const index of [10, 20, 30]) {
      await snapshots.write(id, snapshotAt(index, 1), streamed([Buffer.from(`<${id}:0>\n`)]));
    }
    snapshots.markDamaged(id, asLogIndex(10), new Error('the snapshot is damaged'));
    log.compact(id, snapshotAt(30, 1), asLogIndex(20));
    await eventually('the compaction ends', () => log.partition(id).firstIndex() === 21);
  }
  const partial = { meta: snapshotAt(99, 1), bytes: 10, chunks: 2, checksum: 1 };
  await (await snapshots.receive(p1, partial)).abandon(true);
  await log.close();
  return disk.clone(1);
}

/** Returns the files that belong to partition 1 or contain one of its entries. */
const remains = (disk) =>
  disk
    .paths()
    .filter((path) => path.includes('/p1.') || Buffer.from(disk.bytesOf(path)).includes('<1:'));

async function expectWhole({ log, archive, snapshots }, id) {
  expect(log.recovered()).toContainEqual(expect.objectContaining({ partition: id, hardState }));
  expect(everything(log.partition(id)).entries).toEqual(marked(id, 21, LAST - 20));
  expect(archive.ranges(id)).toEqual([{ first: 1, last: 20 }]);
  expect(snapshots.indexes(id)).toEqual([20, 30]);
}

async function deleteOn(disk) {
  const { node, log } = await openNode(disk);
  await node.start();
  expect(await node.deletePartition(p1, SETTLED)).toBe(true);
  await node.stop();
  await log.close();
}

describe('deleting a replica from a disk', () => {
  it.each(ENDS)('leaves the whole replica or a tombstone if %s', async (_what, fate) => {
    const filled = await filledDisk();
    const outcomes = new Set();
    for (let step = 0, isCut = true; isCut; step += 1) {
      const disk = filled.clone(step);
      isCut = (await cutDuring(disk, step, fate, () => deleteOn(disk))) !== null;
      expect(await verifyDirectory({ directory, fileSystem: disk })).toMatchObject({ sound: true });
      const stores = await openStores(disk);
      const [found] = stores.log.tombstones();
      outcomes.add(found?.stage ?? 'whole');
      await expectWhole(stores, p2);
      if (found === undefined) await expectWhole(stores, p1);
      else expect(found).toMatchObject(tombstone);
      await stores.log.close();
      if (found === undefined) continue;
      const { node, log } = await openNode(disk);
      await node.start();
      while (node.storedPartitions().includes(p1)) await new Promise(setImmediate);
      await node.stop();
      await log.close();
      disk.crash({ data: 'lost', names: 'lost' });
      expect(remains(disk)).toEqual([]);
    }
    expect([...outcomes]).toEqual(['whole', 'started', 'finished']);
  });

  it('deletes a replica that was never opened', async () => {
    const disk = await filledDisk();
    const { node, log } = await openNode(disk);
    expect([node.partitions(), node.storedPartitions()]).toEqual([[], [1, 2]]);
    expect(await node.deletePartition(p1, asLogIndex(29))).toBe(false);
    expect(await node.deletePartition(p1, SETTLED)).toBe(true);
    await node.start();
    expect([node.partitions(), node.storedPartitions(), remains(disk)]).toEqual([[2], [2], []]);
    await log.close();
  });

  it('is repeated after a full disk, and does not prevent the return of the replica', async () => {
    const disk = await filledDisk();
    const { node, log, snapshots } = await openNode(disk);
    await node.start();
    disk.freeBytes = () => 0;
    await expect(node.deletePartition(p1, SETTLED)).rejects.toThrow('ENOSPC');
    expect([node.partitions(), node.storedPartitions()]).toEqual([[2], [1, 2]]);
    await node.openPartition(p1, snapshotAt(0, 0).conf);
    expect(node.status(p1)).toMatchObject({ state: 'joining', lastIndex: 0, term: 4, vote: 'n2' });
    expect(snapshots.latest(p1)).toBeNull();
    delete disk.freeBytes;
    expect(await node.deletePartition(p1, SETTLED)).toBe(true);
    expect([node.storedPartitions(), remains(disk)]).toEqual([[2], []]);
    await log.close();
  });

  it('cancels a compaction that is waiting for the archive', async () => {
    const disk = await filledDisk();
    const { log, archive } = await openStores(disk);
    for (const id of [p2, p1]) log.compact(id, snapshotAt(30, 1), asLogIndex(30));
    await log.startDeletion(p1);
    log.create(p1, snapshotAt(0, 0));
    await log.append([write(p1, marked(p1, 1, 40))], true);
    await eventually('the other compaction ends', () => log.partition(p2).firstIndex() === 31);
    await log.close();
    expect([archive.ranges(p1), log.partition(p1).firstIndex()]).toEqual([[], 1]);
    expect(log.stats().cleaningFault).toBeNull();
  });
});

describe('a tombstone', () => {
  it('outlives the segment in which it was written', async () => {
    const disk = await filledDisk();
    await deleteOn(disk);
    const [{ file }] = [...dumpLog({ directory, fileSystem: disk, partition: p1 })].slice(-1);
    let { log } = await openStores(disk);
    for (let last = LAST + 50; disk.paths().includes(`/n1/log/${file}`); last += 50) {
      await log.append([write(p2, marked(p2, last - 49, 50))], true);
      log.compact(p2, snapshotAt(last, 1), asLogIndex(last));
      await eventually('the compaction ends', () => log.partition(p2).firstIndex() > last);
    }
    await log.close();
    ({ log } = await openStores(disk));
    expect(log.tombstones()).toEqual([{ ...tombstone, stage: 'finished' }]);
    await log.close();
  });

  it('is not trusted if a later record of its partition is damaged', async () => {
    const disk = await filledDisk();
    await deleteOn(disk);
    let { log } = await openStores(disk);
    log.create(p1, snapshotAt(0, 0));
    await log.append([write(p1, marked(p1, 1, 1), { ...hardState, term: asRaftTerm(9) })], true);
    await log.close();
    const records = [...dumpLog({ directory, fileSystem: disk, partition: p1 })];
    const { file, offset, bytes } = records.findLast(({ type }) => type === 'standing');
    disk.flipBit(`/n1/log/${file}`, offset + bytes - 1, 0);
    ({ log } = await openStores(disk));
    expect(log.tombstones()).toMatchObject([
      { stage: 'started', hardState: { term: 9, vote: null }, damage: expect.any(String) },
    ]);
    log.create(p1, snapshotAt(0, 0));
    expect(log.damageOf(p1)).toMatch('is damaged');
    await log.close();
  });

  it('is not trusted after a rollback of the disk', async () => {
    const disk = await filledDisk();
    await deleteOn(disk);
    const copy = disk.clone(2);
    let { log } = await openStores(disk);
    await log.append([write(p2, marked(p2, LAST + 1, 1))], true);
    const lost = log.mark();
    ({ log } = await openStores(copy));
    await log.markAllCorrupt(lost, 'the disk was rolled back');
    await log.close();
    ({ log } = await openStores(copy));
    expect(log.tombstones()).toMatchObject([{ partition: 1, damage: 'the disk was rolled back' }]);
    await log.close();
  });
});
