import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import { SnapshotCorruption } from '../../libs/raft/src/storage/snapshot-port.js';
import type { SnapshotStore, StoredSnapshot } from '../../libs/raft/src/storage/snapshot-port.js';
import { snapshotAt } from './log-material.js';

/** Provides storage on which a snapshot store can be reopened. */
export interface SnapshotHarness {
  open(): SnapshotStore;
  dispose(): Promise<void>;
}

const p1 = asPartitionId(1);
const body = (seed: number): Uint8Array[] =>
  [0, 1, 70_000, 300, 5].map((length, at) => new Uint8Array(length).fill(seed + at));

export async function* streamed(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

export async function collect(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array[]> {
  const found: Uint8Array[] = [];
  for await (const chunk of chunks) found.push(chunk);
  return found;
}

/** Sends the first `upTo` chunks of a stored snapshot from one store to another. */
async function transfer(
  from: SnapshotStore,
  to: SnapshotStore,
  stored: StoredSnapshot,
  upTo = stored.chunks,
): Promise<StoredSnapshot | null> {
  const receipt = await to.receive(p1, stored);
  for (let chunk = receipt.held; chunk < upTo; chunk += 1) {
    const bytes = await from.readChunk(p1, stored.meta.index, chunk);
    await receipt.put(chunk, bytes ?? new Uint8Array(0));
  }
  return upTo === stored.chunks ? receipt.finish() : null;
}

/** Defines the contract tests that every snapshot store must pass. */
export function describeSnapshotStore(name: string, start: () => Promise<SnapshotHarness>): void {
  describe(`the ${name} snapshot store`, () => {
    let harness: SnapshotHarness;
    let other: SnapshotHarness;
    beforeEach(async () => {
      harness = await start();
      other = await start();
    });
    afterEach(async () => {
      await harness.dispose();
      await other.dispose();
    });

    it('returns the newest snapshot, or null before any is written', async () => {
      const store = harness.open();
      expect(store.latest(p1)).toBe(null);
      await store.write(p1, snapshotAt(10, 2), streamed(body(1)));
      const newest = await store.write(p1, snapshotAt(20, 3), streamed(body(2)));
      expect(newest).toMatchObject({ bytes: 70_306, chunks: 5, meta: { index: 20, term: 3 } });
      expect(harness.open().latest(p1)).toEqual(newest);
      expect(harness.open().latest(asPartitionId(2))).toBe(null);
    });

    it('finds the newest snapshot at or below an index', async () => {
      const store = harness.open();
      const first = await store.write(p1, snapshotAt(10, 2), streamed(body(1)));
      const second = await store.write(p1, snapshotAt(20, 3), streamed(body(2)));
      expect(store.newestUpTo(p1, asLogIndex(9))).toBe(null);
      expect(store.newestUpTo(p1, asLogIndex(19))).toEqual(first);
      expect(store.newestUpTo(p1, asLogIndex(20))).toEqual(second);
    });

    it('returns the chunks as written, for both the newest and an older snapshot', async () => {
      const store = harness.open();
      await store.write(p1, snapshotAt(10, 2), streamed(body(1)));
      await store.write(p1, snapshotAt(20, 3), streamed(body(2)));
      expect(await collect(store.read(p1, asLogIndex(20)))).toEqual(body(2));
      expect(await collect(store.read(p1, asLogIndex(10)))).toEqual(body(1));
      expect(await store.readChunk(p1, asLogIndex(20), 3)).toEqual(body(2)[3]);
      expect(await store.readChunk(p1, asLogIndex(20), 5)).toBe(null);
      expect(await store.readChunk(p1, asLogIndex(15), 0)).toBe(null);
    });

    it('keeps nothing of a snapshot whose source failed', async () => {
      async function* failing(): AsyncGenerator<Uint8Array> {
        yield new Uint8Array(10);
        throw new Error('the state machine stopped');
      }
      const store = harness.open();
      await expect(store.write(p1, snapshotAt(10, 2), failing())).rejects.toThrow('stopped');
      expect(store.latest(p1)).toBe(null);
      expect(harness.open().latest(p1)).toBe(null);
    });

    it('transfers a snapshot to another store unchanged', async () => {
      const [from, to] = [harness.open(), other.open()];
      const stored = await from.write(p1, snapshotAt(10, 2), streamed(body(1)));
      expect(await transfer(from, to, stored)).toEqual(stored);
      expect(await collect(other.open().read(p1, asLogIndex(10)))).toEqual(body(1));
    });

    it('resumes an interrupted transfer', async () => {
      const [from, to] = [harness.open(), other.open()];
      const stored = await from.write(p1, snapshotAt(10, 2), streamed(body(1)));
      await transfer(from, to, stored, 3);
      const again = other.open();
      expect(again.latest(p1)).toBe(null);
      expect((await again.receive(p1, stored)).held).toBe(3);
      expect(await transfer(from, other.open(), stored)).toEqual(stored);
    });

    it('ignores a duplicate chunk and rejects a chunk that leaves a gap', async () => {
      const from = harness.open();
      const stored = await from.write(p1, snapshotAt(10, 2), streamed(body(1)));
      const receipt = await other.open().receive(p1, stored);
      await receipt.put(0, body(1)[0] as Uint8Array);
      await receipt.put(0, new Uint8Array(9));
      await expect(receipt.put(2, new Uint8Array(1))).rejects.toThrow('expected');
      expect(receipt.held).toBe(1);
    });

    it('discards a snapshot that arrived corrupted, and restarts the transfer', async () => {
      const [from, to] = [harness.open(), other.open()];
      const stored = await from.write(p1, snapshotAt(10, 2), streamed(body(1)));
      const receipt = await to.receive(p1, stored);
      for (let chunk = 0; chunk < 5; chunk += 1) await receipt.put(chunk, new Uint8Array(3));
      await expect(receipt.finish()).rejects.toThrow('did not arrive');
      expect(to.latest(p1)).toBe(null);
      expect((await to.receive(p1, stored)).held).toBe(0);
    });

    const storeWith = async (...indexes: number[]) => {
      const store = harness.open();
      for (const index of indexes) await store.write(p1, snapshotAt(index, 1), streamed(body(index)));
      return store;
    };

    it('does not prune pinned snapshots', async () => {
      const store = await storeWith(10, 20, 30, 40, 50);
      const bytes = store.bytes();
      await store.prune(p1, 2, [20, 50].map(asLogIndex));
      for (const opened of [store, harness.open()]) {
        expect(opened.indexes(p1)).toEqual([20, 40, 50]);
        expect(opened.bytes()).toBe((bytes / 5) * 3);
      }
    });

    it('removes older snapshots, including partly received and unfinished ones', async () => {
      const store = await storeWith(10, 20, 30);
      const peer = other.open();
      const sent = await peer.write(p1, snapshotAt(15, 1), streamed(body(15)));
      await transfer(peer, store, sent, 2);
      const writing = store.write(p1, snapshotAt(12, 1), streamed(body(12)));
      await store.removeBefore(p1, asLogIndex(20));
      await writing;
      expect(harness.open().indexes(p1)).toEqual([20, 30]);
      const receipt = await store.receive(p1, sent);
      expect(receipt.held).toBe(0);
      await receipt.abandon();
      await store.removeBefore(p1, asLogIndex(31));
      expect([store.latest(p1), store.bytes()]).toEqual([null, 0]);
    });

    it('stops offering a snapshot that is marked as damaged', async () => {
      const store = await storeWith(10, 20);
      store.markDamaged(p1, asLogIndex(20), new SnapshotCorruption('chunk 0 is damaged'));
      for (const opened of [store, harness.open()]) expect(opened.latest(p1)?.meta.index).toBe(10);
    });

    it('prunes all but the newest snapshots', async () => {
      const store = harness.open();
      for (const index of [10, 20, 30]) {
        await store.write(p1, snapshotAt(index, 1), streamed(body(index)));
      }
      await store.prune(p1, 2);
      expect(await store.readChunk(p1, asLogIndex(10), 0)).toBe(null);
      expect(await collect(harness.open().read(p1, asLogIndex(20)))).toEqual(body(20));
      expect(harness.open().latest(p1)?.meta.index).toBe(30);
    });
  });
}
