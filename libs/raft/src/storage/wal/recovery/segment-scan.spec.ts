import { describe, expect, it } from '@jest/globals';
import { SegmentReadBuffer } from './segment-scan.js';

const MiB = 2 ** 20;

function fileOf(length, marks) {
  const bytes = Buffer.alloc(length);
  for (const at of marks) bytes[at] = 7;
  return {
    bytes,
    size: () => length,
    read: (target, position) => bytes.copy(target, 0, position),
  };
}

describe('SegmentReadBuffer', () => {
  it('returns the bytes of each file, whatever the previous file left in the buffer', () => {
    const buffer = new SegmentReadBuffer();
    for (const file of [
      fileOf(2 * MiB, [0, MiB, 2 * MiB - 1]),
      fileOf(2 * MiB, [3]),
      fileOf(2 * MiB + 5, [MiB + 4, MiB + 5]),
      fileOf(10, []),
      fileOf(2 * MiB, []),
    ]) {
      const { bytes, zerosFrom } = buffer.read(file, Infinity);
      expect(file.bytes.equals(bytes)).toBe(true);
      expect(file.bytes.lastIndexOf(7)).toBeLessThan(zerosFrom);
    }
  });

  it('does not copy the unused end of a preallocated file', () => {
    const { zerosFrom } = new SegmentReadBuffer().read(fileOf(8 * MiB, [100]), Infinity);
    expect(zerosFrom).toBeLessThan(MiB);
  });
});
