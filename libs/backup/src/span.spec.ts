import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { selectSnapshotsToKeep } from './create/kept-snapshots.js';
import {
  selectArchiveFilesToMerge,
  longestContiguousLogSpanAfter,
  type BackupArchiveFile,
} from './span.js';

const fileOf = (first: number, last: number, bytes = 1): BackupArchiveFile => ({
  path: `archive/${first}-${last}`,
  first,
  last,
  bytes,
});
const anyFile = fc
  .tuple(fc.integer({ min: 1, max: 40 }), fc.integer({ min: 0, max: 12 }))
  .map(([first, length]) => fileOf(first, first + length));

describe('a span', () => {
  it('extends as far as the entries are contiguous, using only the necessary files', () => {
    const given = fc.tuple(fc.array(anyFile, { maxLength: 12 }), fc.nat(20));
    const property = fc.property(given, ([files, after]) => {
      const covers = (some: readonly BackupArchiveFile[], index: number): boolean =>
        some.some(({ first, last }) => first <= index && index <= last);
      const { last, files: taken } = longestContiguousLogSpanAfter(files, after);
      let expected = after;
      while (covers(files, expected + 1)) expected += 1;
      expect(last).toBe(expected);
      for (let index = after + 1; index <= last; index += 1)
        expect(covers(taken, index)).toBe(true);
      expect(new Set(taken).size).toBe(taken.length);
    });
    fc.assert(property);
  });

  it('has a file count logarithmic in its size, and rewrites each entry only a few times', () => {
    let files: readonly BackupArchiveFile[] = [];
    let written = 0;
    for (let index = 1; index <= 5_000; index += 1) {
      files = [...files, fileOf(index, index, 1_000)];
      const joined = selectArchiveFilesToMerge({ files });
      if (joined.length === 0) continue;
      const bytes = joined.reduce((sum, file) => sum + file.bytes, 0);
      written += bytes;
      const [first] = joined as [BackupArchiveFile];
      files = [...files.slice(0, -joined.length), fileOf(first.first, index, bytes)];
    }
    expect(files.length).toBeLessThan(25);
    expect(written / 5_000_000).toBeLessThan(20);
  });
});

describe('kept snapshots', () => {
  it('are the first, the latest, and some spread evenly between them', () => {
    let kept: readonly number[] = [];
    for (let index = 10; index <= 1_000; index += 10)
      kept = selectSnapshotsToKeep([...kept, index], 10);
    expect(kept).toHaveLength(6);
    expect([kept[0], kept.at(-1)]).toEqual([10, 1_000]);
    const gaps = kept.slice(1).map((index, at) => index - (kept[at] as number));
    expect(Math.max(...gaps)).toBeLessThan(500);
    expect(selectSnapshotsToKeep([10, 20, 30], 20)).toEqual([20, 30]);
  });
});
