import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId } from '@metad/foundation';
import type { Entry } from '../../libs/raft/src/core/index.js';
import { ArchiveGap } from '../../libs/raft/src/storage/archive-port.js';
import type { LogEntryArchive } from '../../libs/raft/src/storage/archive-port.js';
import { entry } from './log-material.js';

export interface ArchiveHarness {
  open(): LogEntryArchive;
  dispose(): Promise<void>;
}

const p1 = asPartitionId(1);

export const entriesFrom = (first: number, count: number): Entry[] =>
  Array.from({ length: count }, (_, at) => entry(first + at, 1 + ((first + at) >> 4)));

export async function* runs(entries: readonly Entry[], size = 7): AsyncGenerator<readonly Entry[]> {
  for (let at = 0; at < entries.length; at += size) yield entries.slice(at, at + size);
}

/**
 * Reads the archive from an index onward. Returns the entries and the error, if any, that ended the
 * read.
 */
export async function readAll(
  archive: LogEntryArchive,
  from: number,
): Promise<{ entries: Entry[]; fault: unknown }> {
  const entries: Entry[] = [];
  try {
    for await (const run of archive.read(p1, asLogIndex(from))) entries.push(...run);
  } catch (fault) {
    return { entries, fault };
  }
  return { entries, fault: null };
}

/** Defines the contract tests that every archive implementation must pass. */
export function describeArchive(name: string, start: () => Promise<ArchiveHarness>): void {
  describe(`the ${name} archive`, () => {
    let harness: ArchiveHarness;
    beforeEach(async () => {
      harness = await start();
    });
    afterEach(() => harness.dispose());

    it('removes a partition, including a running write, and then accepts it again', async () => {
      const p2 = asPartitionId(2);
      const archive = harness.open();
      for (const id of [p1, p2]) await archive.write(id, runs(entriesFrom(1, 20)));
      await archive.removeThrough(p1, asLogIndex(10));
      const writing = archive.write(p1, runs(entriesFrom(21, 50)));
      await archive.removePartition(p1);
      await writing;
      expect([archive.ranges(p1), archive.prunedThrough(p1)]).toEqual([[], 0]);
      expect(harness.open().ranges(p1)).toEqual([]);
      expect(archive.ranges(p2)).toEqual([{ first: 1, last: 20 }]);
      await archive.write(p1, runs(entriesFrom(1, 5)));
      expect(await readAll(archive, 1)).toEqual({ entries: entriesFrom(1, 5), fault: null });
    });

    it('returns the entries that were written, from the first or a later index', async () => {
      const archive = harness.open();
      await archive.write(p1, runs(entriesFrom(1, 100)));
      await archive.write(p1, runs(entriesFrom(101, 50)));
      for (const opened of [archive, harness.open()]) {
        expect(opened.lastIndex(p1)).toBe(150);
        expect(opened.ranges(p1)).toEqual([{ first: 1, last: 150 }]);
        expect(await readAll(opened, 1)).toEqual({ entries: entriesFrom(1, 150), fault: null });
        expect((await readAll(opened, 98)).entries).toEqual(entriesFrom(98, 53));
      }
    });

    it.each([1, 7, 30, 40, 41, 79])('removes exactly the entries up to index %i', async (index) => {
      const archive = harness.open();
      const p2 = asPartitionId(2);
      for (const first of [1, 41]) await archive.write(p1, runs(entriesFrom(first, 40)));
      await archive.write(p2, runs(entriesFrom(1, 40)));
      await archive.removeThrough(p1, asLogIndex(index));
      expect(archive.prunedThrough(p1)).toBe(index);
      for (const opened of [archive, harness.open()]) {
        expect(opened.ranges(p1)).toEqual([{ first: index + 1, last: 80 }]);
        expect(opened.ranges(p2)).toEqual([{ first: 1, last: 40 }]);
        expect((await readAll(opened, index)).fault).toMatchObject({ available: index + 1 });
        expect((await readAll(opened, index + 1)).entries).toEqual(
          entriesFrom(index + 1, 80 - index),
        );
      }
    });

    it('does not let a running or later write bring removed entries back', async () => {
      const archive = harness.open();
      let removal = Promise.resolve();
      async function* interrupted() {
        yield entriesFrom(1, 10);
        removal = archive.removeThrough(p1, asLogIndex(15));
        yield entriesFrom(11, 10);
      }
      await archive.write(p1, interrupted());
      await removal;
      await archive.write(p1, runs(entriesFrom(1, 12)));
      await archive.write(p1, runs(entriesFrom(10, 20)));
      expect(harness.open().ranges(p1)).toEqual([{ first: 16, last: 29 }]);
    });

    it.each([60, 200])('never skips entries in a read during a removal up to %i', async (index) => {
      const archive = harness.open();
      for (const first of [1, 41, 81]) await archive.write(p1, runs(entriesFrom(first, 40)));
      const entries = [];
      const outcome = await (async () => {
        for await (const run of archive.read(p1, asLogIndex(1))) {
          entries.push(...run);
          await archive.removeThrough(p1, asLogIndex(index));
        }
      })().catch((error) => error);
      expect(entries).toEqual(entriesFrom(1, entries.length));
      expect(entries.length === 120 || outcome instanceof ArchiveGap).toBe(true);
    });

    it('is empty for an unknown partition', async () => {
      const archive = harness.open();
      expect(archive.lastIndex(p1)).toBe(0);
      expect(archive.ranges(p1)).toEqual([]);
      expect((await readAll(archive, 1)).fault).toBeInstanceOf(ArchiveGap);
    });

    it('reports the gap left by a snapshot received from a peer', async () => {
      const archive = harness.open();
      await archive.write(p1, runs(entriesFrom(1, 10)));
      await archive.write(p1, runs(entriesFrom(51, 10)));
      expect(archive.ranges(p1)).toEqual([
        { first: 1, last: 10 },
        { first: 51, last: 60 },
      ]);
      const { entries, fault } = await readAll(archive, 5);
      expect(entries).toEqual(entriesFrom(5, 6));
      expect(fault).toMatchObject({ name: 'ArchiveGap', missing: 11, available: 51 });
    });

    it('reads every entry once when files overlap', async () => {
      const archive = harness.open();
      await archive.write(p1, runs(entriesFrom(1, 20)));
      await archive.write(p1, runs(entriesFrom(11, 20)));
      expect(await readAll(archive, 1)).toEqual({ entries: entriesFrom(1, 30), fault: null });
    });

    it('keeps nothing of a write whose source failed', async () => {
      async function* failing(): AsyncGenerator<readonly Entry[]> {
        yield entriesFrom(1, 5);
        throw new Error('the log cannot be read');
      }
      const archive = harness.open();
      await expect(archive.write(p1, failing())).rejects.toThrow('cannot be read');
      expect(archive.lastIndex(p1)).toBe(0);
      await archive.write(p1, runs(entriesFrom(1, 5)));
      expect(harness.open().lastIndex(p1)).toBe(5);
    });
  });
}
