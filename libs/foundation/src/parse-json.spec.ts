import { afterEach, describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { parseJson, repairJsonParse } from './parse-json.js';

/** In each pair, V8 takes the second key for the first. */
const CONFUSED_KEYS = [
  ['\\', '\n'],
  ['\\', '"'],
  ['C:\\\\', 'C:\\x'],
  ['\\u', '\u0001x'],
];

const nativeParse = JSON.parse;
afterEach(() => void (JSON.parse = nativeParse));

function expectKeysToBeKept(parse, name) {
  for (const [at, keys] of CONFUSED_KEYS.entries()) {
    const objects = keys.map((key) => `{"${name}${at}":0,${JSON.stringify(key)}:0}`);
    expect(objects.map((text) => parse(text)).map((one) => Object.keys(one)[1])).toEqual(keys);
  }
}

describe('parseJson', () => {
  it('does not take an escaped key for an earlier key', () => expectKeysToBeKept(parseJson, 'a'));

  it('returns any value that has been serialized, with or without white space', () => {
    const keys = fc.string({ unit: fc.constantFrom(...'\\"\n:,{]u '), maxLength: 3 });
    const values = fc.dictionary(keys, fc.oneof(keys, fc.jsonValue({ stringUnit: 'binary' })));
    fc.assert(
      fc.property(values, fc.constantFrom('', '\t'), (value, indent) => {
        const text = JSON.stringify(value, null, indent);
        expect(JSON.stringify(parseJson(text), null, indent)).toBe(text);
      }),
      { seed: 1, numRuns: 200 },
    );
  });

  it('treats repeated keys, __proto__ and numbers as JSON.parse does', () => {
    const value = parseJson('{"\\t" : 1, "__proto__": {"a": -0}, "\\u0009": [1E400, 1e-2]}');
    expect(Object.entries(value as object)).toEqual([
      ['\t', [Infinity, 0.01]],
      ['__proto__', { a: -0 }],
    ]);
  });

  it('accepts deep nesting and many escapes', () => {
    const depth = 100_000;
    const long = '\n'.repeat(4_000_000) + '\\'.repeat(4_000_000);
    const text = `{"\\n":${JSON.stringify(long)},"deep":${'['.repeat(depth)}${']'.repeat(depth)}}`;
    expect(parseJson(text)['\n'] === long).toBe(true);
  });

  it.each(['{"\\n":1,}', '{"\\x":1}', '{"\\n":1} 2', ''])('rejects %j', (text) => {
    expect(() => parseJson(text)).toThrow(/JSON/);
  });
});

describe('repairJsonParse', () => {
  it('makes JSON.parse keep escaped keys, also if it is called twice', () => {
    repairJsonParse();
    repairJsonParse();
    expectKeysToBeKept(JSON.parse, 'b');
  });

  it('keeps revivers, and arguments that are not strings', () => {
    repairJsonParse();
    expect(JSON.parse('[1]', (key, value) => (key === '0' ? 2 : value))).toEqual([2]);
    expect(JSON.parse(Buffer.from('[1]') as any)).toEqual([1]);
    expect(JSON.parse(null)).toBeNull();
  });
});
