import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { Document, parse } from 'yaml';
import { parseYamlDocument } from '../../../files/yaml-file.js';
import { formatDeclaration } from '../kinds/declaration-text.js';
import { formatYamlDocument } from './yaml-text.js';

const format = (value) => formatYamlDocument(new Document(value));
const read = (text) => parseYamlDocument(text).value;
const PIECES = [
  ...'\n\n\n \t#:-?~=_.019xby',
  'no',
  'On',
  '<<',
  '---',
  '2026-01-01',
  '\u2028',
  'word',
];
const text = fc.string({ unit: fc.constantFrom(...PIECES), maxLength: 5 });

describe('printed YAML', () => {
  it('has the same value in YAML 1.1 and 1.2', () => {
    fc.assert(
      fc.property(text, fc.array(text), (key, items) => {
        const value = { fields: { items, [key]: key } };
        for (const printed of [format(value), formatDeclaration(value)]) {
          expect(read(`${printed}\n`)).toEqual(value);
          expect(parse(`${printed}\n`, { version: '1.1' })).toEqual(value);
        }
      }),
      { numRuns: 500 },
    );
  });

  it('has blocks, and quotes only where they are needed', () => {
    expect(format(['no', '10.0.0.7', 1e-7, 'one\ntwo\n'])).toBe(
      '- "no"\n- 10.0.0.7\n- 1.0e-7\n- |\n  one\n  two',
    );
  });
});

describe('written YAML', () => {
  it('is rejected if a value would change', () => {
    expect(() => read('a: 1\nmode: 0400')).toThrow(/line 2: .* 256 .*write 0o400 or 400/);
    expect(() => read('a: !!binary AAAA')).toThrow('JSON has no value');
    expect(read('[007, 09, 0o400, "0400", 0.5, no]')).toEqual([7, 9, 256, '0400', 0.5, 'no']);
  });

  it('has the values that Kubernetes reads if it is a manifest', () => {
    expect(read('apiVersion: a.b/v1\non: [0400, 1_000, off, "off"]')).toMatchObject({
      on: [256, 1000, false, 'off'],
    });
  });
});
