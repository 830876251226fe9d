import { describe, expect, it } from '@jest/globals';
import { formatByteSize, parseByteSize } from './byte-size.js';

describe('a size in bytes', () => {
  it.each([
    ['0', 0],
    ['512', 512],
    ['1KiB', 1_024],
    ['64MiB', 64 * 1_024 ** 2],
    ['2GiB', 2 * 1_024 ** 3],
    ['64 MiB', null],
    ['1.5GiB', null],
    ['-1', null],
    ['MiB', null],
    ['64MB', null],
    ['', null],
    ['999999999999999TiB', null],
  ])('is parsed from "%s"', (text, bytes) => {
    expect(parseByteSize(text)).toBe(bytes);
  });

  it.each([
    [0, '0B'],
    [1_023, '1023B'],
    [64 * 1_024 ** 2, '64MiB'],
    [1.25 * 1_024 ** 3, '1.25GiB'],
    [123_456_789, '118MiB'],
  ])('is formatted from %d', (bytes, text) => {
    expect(formatByteSize(bytes)).toBe(text);
  });
});
