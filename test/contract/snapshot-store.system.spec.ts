import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { PowerLoss, SimulatedDisk } from '@metad/raft/testing';
import { MemorySnapshotStore } from '../../libs/raft/src/testing/memory/memory-snapshot-store.js';
import { openSnapshotStore } from '../../libs/raft/src/storage/snapshots/file-snapshot-store.js';
import { SnapshotCorruption } from '../../libs/raft/src/storage/snapshot-port.js';
import { replayLog } from '../../libs/raft/src/node/replay-log.js';
import { snapshotAt } from './log-material.js';
import { collect, describeSnapshotStore, streamed } from './snapshot-store.suite.js';
import { stillClock } from './still-clock.js';

describeSnapshotStore('real', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'metad-snapshots-'));
  return {
    open: () => openSnapshotStore({ directory }),
    dispose: () => rm(directory, { recursive: true }),
  };
});

describeSnapshotStore('simulated', async () => {
  const fileSystem = new SimulatedDisk({ clock: stillClock, seed: 1 });
  return {
    open: () => openSnapshotStore({ directory: '/n1', fileSystem }),
    dispose: async () => undefined,
  };
});

describeSnapshotStore('memory', async () => {
  const store = new MemorySnapshotStore();
  return { open: () => store, dispose: async () => undefined };
});

const p1 = asPartitionId(1);
const chunks = [1, 2, 3].map((byte) => new Uint8Array(600).fill(byte));

it('lets the event loop run while a replay restores a large snapshot', async () => {
  const chunkBytes = 64 * 1024;
  const fileSystem = new SimulatedDisk({ clock: stillClock, seed: 1 });
  const store = openSnapshotStore({ directory: '/n1', fileSystem });
  const meta = snapshotAt(5, 1);
  const large = Array.from({ length: 32 }, () => new Uint8Array(chunkBytes));
  await store.write(p1, meta, streamed(large));
  const bytesByTurn = [0];
  const machine = {
    appliedIndex: () => meta.index,
    async restore(_meta, restored) {
      for await (const { length } of restored) {
        if (bytesByTurn.at(-1) === 0) setImmediate(() => bytesByTurn.push(0));
        bytesByTurn[bytesByTurn.length - 1] += length;
      }
    },
  };
  const snapshot = { meta, chunks: store.read(p1, meta.index) };
  await replayLog(machine, { snapshot, read: () => [] });
  expect(bytesByTurn).toEqual(Array(16).fill(2 * chunkBytes));
});

describe('a snapshot on a faulty disk', () => {
  const open = (fileSystem: SimulatedDisk) => openSnapshotStore({ directory: '/n1', fileSystem });

  /** Creates the snapshot directory, as the node's log does before a snapshot store is opened. */
  async function claim(disk: SimulatedDisk): Promise<void> {
    disk.ensureDirectory('/n1/snapshots');
    for (const path of ['/', '/n1']) await disk.syncDirectory(path);
  }

  it('is either complete or absent after a power cut at any step', async () => {
    for (let step = 0, cut = true; cut; step += 1) {
      const disk = new SimulatedDisk({ clock: stillClock, seed: step });
      await claim(disk);
      await open(disk).write(p1, snapshotAt(5, 1), streamed(chunks));
      disk.cutPowerAfter(step);
      const store = open(disk);
      const written = await store.write(p1, snapshotAt(9, 1), streamed(chunks)).then(
        () => true,
        (fault: unknown) => {
          expect(fault).toBeInstanceOf(PowerLoss);
          return false;
        },
      );
      cut = !written;
      disk.crash();
      const after = open(disk);
      const latest = after.latest(p1)?.meta.index ?? 0;
      expect(written ? [9] : [5, 9]).toContain(latest);
      expect(await collect(after.read(p1, asLogIndex(latest)))).toEqual(chunks);
      expect(after.findings).toEqual([]);
    }
  });

  it('is never served with a flipped bit', async () => {
    const disk = new SimulatedDisk({ clock: stillClock, seed: 1 });
    await open(disk).write(p1, snapshotAt(5, 1), streamed(chunks));
    const [path] = disk.paths() as [string];
    for (let byte = 0; byte < disk.bytesOf(path).length; byte += 1) {
      const copy = disk.clone(byte);
      copy.flipBit(path, byte, byte % 8);
      const store = open(copy);
      const served = store.latest(p1) === null ? null : collect(store.read(p1, asLogIndex(5)));
      const outcome = await Promise.resolve(served).catch((fault: unknown) => fault);
      if (outcome instanceof SnapshotCorruption || outcome === null) continue;
      // A flip may go undetected only in the header (the partition number), and must not affect the
      // body.
      expect(outcome).toEqual(chunks);
      expect(byte).toBeLessThan(14);
    }
  });

  it('can be received in full after a power cut interrupted the transfer', async () => {
    const source = new MemorySnapshotStore();
    const stored = await source.write(p1, snapshotAt(9, 1), streamed(chunks));
    for (let step = 0; step < 12; step += 1) {
      const disk = new SimulatedDisk({ clock: stillClock, seed: step });
      disk.cutPowerAfter(step);
      const first = async (): Promise<void> => {
        const receipt = await open(disk).receive(p1, stored);
        await disk.syncDirectory('/n1/snapshots');
        await receipt.put(0, chunks[0] as Uint8Array);
        await receipt.put(1, chunks[1] as Uint8Array);
      };
      await first().catch((fault: unknown) => expect(fault).toBeInstanceOf(PowerLoss));
      disk.crash();
      const receipt = await open(disk).receive(p1, stored);
      expect(receipt.held).toBeLessThanOrEqual(2);
      for (let at = receipt.held; at < 3; at += 1) await receipt.put(at, chunks[at] as Uint8Array);
      expect(await receipt.finish()).toEqual(stored);
      expect(await collect(open(disk).read(p1, asLogIndex(9)))).toEqual(chunks);
    }
  });
});

it('stores a chunk that exceeds the limit of the file format', async () => {
  const fileSystem = new SimulatedDisk({ clock: stillClock, seed: 1 });
  const store = openSnapshotStore({ directory: '/n1', fileSystem });
  const large = [Buffer.alloc(1_100_000, 'abcdefg'), ...chunks];
  await store.write(p1, snapshotAt(5, 1), streamed(large));
  const read = await collect(store.read(p1, asLogIndex(5)));
  expect(Buffer.concat(read).equals(Buffer.concat(large))).toBe(true);
});
