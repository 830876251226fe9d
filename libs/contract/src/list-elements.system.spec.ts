import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { startsWithJsonArray, splitJsonArray } from './list-elements.js';

const textsOf = (list: string | Uint8Array, countMax = 128): string[] | null =>
  splitJsonArray(Buffer.from(list), countMax)?.map((each) => Buffer.from(each).toString()) ?? null;

describe('splitting a JSON array', () => {
  it.each([
    ['[]', []],
    [' [ \n] ', []],
    ['[{"a":1},{"b":[2,{"c":3}]}]', ['{"a":1}', '{"b":[2,{"c":3}]}']],
    ['[ {"a":"]},{[\\"\\\\"} , 2]', ['{"a":"]},{[\\"\\\\"} ', '2']],
    ['[{"a":1},{bad},{"b":2}]', ['{"a":1}', '{bad}', '{"b":2}']],
  ])('finds the elements of %j without parsing them', (list, elements) => {
    expect(textsOf(list)).toEqual(elements);
  });

  it.each([
    '',
    ' ',
    '{}',
    '[',
    '[{"a":1}',
    '[1,2}',
    '[1,]',
    '[,]',
    '[,1]',
    '[1,,2]',
    '[1]]',
    '[1][2]',
    '["a]',
    '["a\\"]',
    '["a\\',
    '[{"a":[1},{"b":2}]',
    '[1] x',
    '[',
  ])('returns null for a malformed array: %s', (text) => {
    expect(textsOf(text)).toBeNull();
  });

  it('stops one element after the limit', () => {
    expect(textsOf(`[${'1,'.repeat(1_000)}1]`, 3)).toEqual(['1', '1', '1', '1']);
    expect(textsOf('[1,2,3]', 3)).toHaveLength(3);
  });

  it('finds the same elements as JSON.parse', () => {
    const blanks = fc.constantFrom(undefined, 1, '\t', ' \n');
    fc.assert(
      fc.property(fc.array(fc.jsonValue()), blanks, (list, space) => {
        const found = textsOf(JSON.stringify(list, null, space)) ?? [];
        expect(found.map((each) => JSON.parse(each) as unknown)).toEqual(
          JSON.parse(JSON.stringify(list)),
        );
      }),
    );
  });

  it('yields valid JSON elements only if the whole array is valid', () => {
    const pieces = fc.constantFrom('[', ']', '{', '}', ',', '"', '\\', ':', ' ', '1', '"a"');
    const spoiled = fc.array(pieces, { maxLength: 12 }).map((some) => `[${some.join('')}]`);
    fc.assert(
      fc.property(spoiled, (text) => {
        const parsed = parseOrNull(text);
        const found = textsOf(text)?.map(parseOrNull) ?? [null];
        const isWhole = found.every((each) => each !== null);
        expect(isWhole ? found : null).toEqual(parsed);
      }),
      { numRuns: 5_000 },
    );
  });

  it('recognizes input that starts as an array', () => {
    const begin = ['[', ' \n[1]', '{"a":[]}', '', '  '].map((text) =>
      startsWithJsonArray(Buffer.from(text)),
    );
    expect(begin).toEqual([true, true, false, false, false]);
  });
});

/** Returns null for invalid JSON. The test data contains no null elements. */
function parseOrNull(text: string): unknown {
  try {
    return JSON.parse(text) as unknown;
  } catch {
    return null;
  }
}
