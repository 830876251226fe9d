import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { hashContent, hashContentWithNulls } from './content-hash.js';
import { hasSameJsonContent } from './same-content.js';

const hash = (value: unknown): string => {
  const { high, low } = hashContent(value);
  return `${high} ${low}`;
};
const shuffled = (value: unknown): unknown => {
  if (Array.isArray(value)) return value.map(shuffled);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).reverse();
  return Object.fromEntries(entries.map(([name, part]) => [name, shuffled(part)]));
};

describe('the content hash', () => {
  it('does not depend on the order of properties', () => {
    fc.assert(
      fc.property(fc.jsonValue(), (value) => {
        expect(hash(shuffled(value))).toBe(hash(value));
        expect(hasSameJsonContent(shuffled(value), value)).toBe(true);
      }),
    );
  });

  it('is the same whether or not its parts were hashed before', () => {
    fc.assert(
      fc.property(fc.array(fc.dictionary(fc.string(), fc.jsonValue())), (values) => {
        for (const value of values) hashContentWithNulls([value]);
        expect(hashContent({ values })).toEqual(hashContent(shuffled({ values })));
      }),
    );
  });

  it('is equal for two values exactly when their contents are equal', () => {
    const values = fc.jsonValue({ maxDepth: 2, stringUnit: 'grapheme-ascii' });
    fc.assert(
      fc.property(values, values, (left, right) => {
        expect(hash(left) === hash(right)).toBe(hasSameJsonContent(left, right));
      }),
      { numRuns: 2_000 },
    );
  });

  it.each([
    ['text and number', '1', 1],
    ['empty list and object', [], {}],
    ['places in a list', [1, 2], [2, 1]],
    ['names and values', { a: 'b' }, { b: 'a' }],
    ['where a value stands', { a: { b: 1 }, c: {} }, { a: {}, c: { b: 1 } }],
    ['false and absent', { a: false }, {}],
    ['near numbers', 0.1, 0.1 + Number.EPSILON],
    ['32-bit neighbours', 2 ** 31, -(2 ** 31)],
    ['time stamps', 1_763_812_800_000, 1_763_812_800_001],
    ['swapped values', { a: 1, b: 2 }, { a: 2, b: 1 }],
  ])('distinguishes %s', (_what, left, right) => {
    expect(hash(left)).not.toBe(hash(right));
    expect(hasSameJsonContent(left, right)).toBe(false);
  });

  it('treats null and undefined properties as absent, like a database row', () => {
    expect(hash({ a: 1, b: null, c: undefined })).toBe(hash({ a: 1 }));
    expect(hasSameJsonContent({ a: 1, b: null }, { a: 1, c: undefined })).toBe(true);
    expect(hash(-0)).toBe(hash(0));
  });

  it('does not treat inherited properties as own properties', () => {
    expect(hasSameJsonContent({ constructor: 'x' }, {})).toBe(false);
    expect(hasSameJsonContent({}, { toString: 'x' })).toBe(false);
  });

  it('computes the size of ASCII and non-ASCII strings', () => {
    const sizeOf = (value: unknown) => hashContent(value).bytes;
    expect(sizeOf('abc')).toBe(Buffer.byteLength('"abc"'));
    expect(sizeOf('é€😀')).toBe(Buffer.byteLength('"é€😀"'));
  });

  it.each([
    [47, 'z', { high: -2074146292, low: -1798964920, bytes: 49 }],
    [48, 'z', { high: 589268328, low: -1315735891, bytes: 50 }],
    [48, 'é', { high: 884188379, low: 1796478061, bytes: 51 }],
    [48, '\ud800', { high: 1960149796, low: 1951460316, bytes: 51 }],
    [16384, 'z', { high: 370978970, low: 891825771, bytes: 16386 }],
    [16384, '€', { high: 31390085, low: -1608538430, bytes: 16388 }],
    [16385, 'z', { high: 1102898119, low: 337244545, bytes: 16387 }],
  ])('hashes %i characters that end with %j as release 0.5 did', (length, end, expected) => {
    expect(hashContent(end.padStart(length, 'abc'))).toEqual(expected);
  });

  it('gives 200,000 similar values distinct hashes', () => {
    const seen = new Set<string>();
    for (let at = 0; at < 200_000; at += 1) seen.add(hash({ key: `r${at}`, version: at % 3 }));
    expect(seen.size).toBe(200_000);
  });
});
