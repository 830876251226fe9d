import { afterEach, describe, expect, it, jest } from '@jest/globals';
import fc from 'fast-check';
import { mayMisreadEscapedKeys, parseJson, repairJsonParse } from './parse-json.js';

/** In each pair, V8 takes the second key for the first. */
const CONFUSED_KEYS = [
  ['\\', '\n'],
  ['\\', '"'],
  ['C:\\\\', 'C:\\x'],
  ['\\u', '\u0001x'],
];

const FAULTY_NODE = '24.16.0';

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

describe('parseJson, if JSON.parse was wrapped before the import', () => {
  async function importWith(wrapper) {
    jest.resetModules();
    JSON.parse = wrapper;
    return (await import('./parse-json.js')).parseJson;
  }
  const wrapper = () => 'wrapped';

  it.each([
    ['a function', wrapper],
    ['a bound function', wrapper.bind(null)],
    ['a proxy', new Proxy(nativeParse, { apply: wrapper })],
    ['a function with a native look', Object.assign(() => 0, { toString: () => `${nativeParse}` })],
  ])('does not call %s', async (_name, wrapper) => {
    const parse = await importWith(wrapper);
    expect(parse('{"a":[1]}')).toEqual({ a: [1] });
    expect(JSON.parse).toBe(wrapper);
  });

  it('returns the values and errors of this context', async () => {
    const parse = await importWith(wrapper);
    const value = parse('{"__proto__":{"a":[{}]},"b":null}');
    const [[name, inner]] = Object.entries(value);
    expect([name, Object.keys(value).length]).toEqual(['__proto__', 2]);
    const prototypes = [value, inner, inner.a, inner.a[0]].map(Object.getPrototypeOf);
    const expected = [{}, {}, [], {}].map(Object.getPrototypeOf);
    prototypes.forEach((prototype, at) => expect(prototype).toBe(expected[at]));
    expect(() => parse('{')).toThrow(SyntaxError);
    expect(parse(`${'['.repeat(20_000)}${']'.repeat(20_000)}`)).toBeInstanceOf(Array);
    expectKeysToBeKept(parse, 'c');
  });
});

describe('mayMisreadEscapedKeys', () => {
  it('is true from Node 23 until the fix of each line', () => {
    const faulty = ['23.0.0', '24.3.0', '24.23.9', '25.30.0', '26.0.0', '26.14.1'];
    const correct = ['20.19.0', '22.13.0', '24.24.0', '24.100.0', '26.15.0', '27.0.0'];
    expect([...faulty, ...correct].filter(mayMisreadEscapedKeys)).toEqual(faulty);
  });
});

describe('repairJsonParse', () => {
  it('changes nothing on a Node without the fault', () => {
    repairJsonParse('24.24.0');
    expect(JSON.parse).toBe(nativeParse);
  });

  it('keeps a wrapper that a preloaded module has installed', () => {
    const wrapper = (JSON.parse = (text) => nativeParse(text));
    repairJsonParse(FAULTY_NODE);
    expect(JSON.parse).toBe(wrapper);
  });

  it('makes JSON.parse keep escaped keys, also if it is called twice', () => {
    repairJsonParse(FAULTY_NODE);
    repairJsonParse(FAULTY_NODE);
    expectKeysToBeKept(JSON.parse, 'b');
  });

  it('keeps revivers, and arguments that are not strings', () => {
    repairJsonParse(FAULTY_NODE);
    expect(JSON.parse('[1]', (key, value) => (key === '0' ? 2 : value))).toEqual([2]);
    expect(JSON.parse(Buffer.from('[1]') as any)).toEqual([1]);
    expect(JSON.parse(null)).toBeNull();
  });
});
