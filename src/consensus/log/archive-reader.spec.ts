import { describe, expect, it } from '@jest/globals';
import { asLogIndex, asPartitionId, asRaftTerm } from '@metad/foundation';
import { ArchiveGap, type LogEntryArchive, type Entry } from '@metad/raft';
import { ArchiveReader } from './archive-reader.js';

const one = asPartitionId(1);
const entry = (index: number): Entry => ({
  index: asLogIndex(index),
  term: asRaftTerm(1),
  kind: 'command',
  data: new Uint8Array(),
  change: null,
});

describe('ArchiveReader', () => {
  it('continues where it stopped, even in the middle of a batch', async () => {
    let opened = 0;
    const archive = {
      async *read(_partition: unknown, from: number) {
        opened += 1;
        if (from > 12) throw new ArchiveGap(one, asLogIndex(from), null);
        for (let first = from; first <= 12; first += 4) {
          yield [0, 1, 2, 3].map((ahead) => entry(first + ahead));
        }
      },
    } as unknown as LogEntryArchive;
    const reader = new ArchiveReader(archive);
    const indexes = async (from: number) =>
      (await reader.read(one, asLogIndex(from)))?.map(({ index }) => index) ?? null;
    expect(await indexes(1)).toEqual([1, 2, 3, 4]);
    expect(await indexes(3)).toEqual([3, 4]);
    expect(await indexes(5)).toEqual([5, 6, 7, 8]);
    expect(opened).toBe(1);
    expect(await indexes(20)).toBeNull();
  });

  it('keeps a position for each caller, and closes the files that were pruned', async () => {
    const open = new Set<number>();
    const archive = {
      prunedThrough: () => 10,
      async *read(_partition: unknown, from: number) {
        open.add(from);
        try {
          for (let index = from; ; index += 1) yield [entry(index)];
        } finally {
          open.delete(from);
        }
      },
    } as unknown as LogEntryArchive;
    const reader = new ArchiveReader(archive);
    for (const from of [1, 50, 2, 51, 3, 52]) {
      expect(await reader.read(one, asLogIndex(from))).toEqual([entry(from)]);
    }
    expect([...open]).toEqual([1, 50]);
    await reader.closeDeleted();
    expect([...open]).toEqual([50]);
  });
});
