import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { parse, visit, type Document } from 'yaml';
import { parseYamlDocument } from './yaml-file.js';
import { formatYaml } from './yaml-text.js';

const words = 'no On y null << --- ... 0400 0x 0b 0o .inf 2026-01-01 T10:00:00Z __proto__'.split(
  ' ',
);
const unit = fc.constantFrom(
  ...words,
  ...'ae019_.,:?=~+-#|"\'\\[{%  \n\n\n\t\r\u0085\u00a0\ufeff\uffff😀',
);
const text = fc.oneof(fc.string({ unit, maxLength: 2 }), fc.string({ unit }));
const { value } = fc.letrec((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    text,
    fc.oneof(
      fc.double({ noNaN: true, noDefaultInfinity: true }),
      fc.constantFrom(null, true, 1e21),
    ),
    fc.array(tie('value'), { maxLength: 4 }),
    fc.dictionary(text, tie('value'), { maxKeys: 4 }),
  ),
}));
const inFlow = (document: Document) =>
  visit(document, { Collection: (_, node) => void (node.flow = true) });

describe('printed YAML', () => {
  it('has the same value for metad and in YAML 1.1, and causes no warning', () => {
    const property = fc.property(value, fc.boolean(), (given, isFlow) => {
      const yaml = `${formatYaml(given, isFlow ? inFlow : undefined)}\n`;
      const warnings: unknown[] = [];
      const read = parseYamlDocument(yaml, { warn: (warning) => warnings.push(warning) });
      expect(JSON.stringify(read.value)).toBe(JSON.stringify(given));
      expect(JSON.stringify(parse(yaml, { version: '1.1' }))).toBe(JSON.stringify(given));
      expect(warnings).toEqual([]);
      // An editor that trims white space must find none.
      expect(yaml).not.toMatch(/ \n|\n\n$/);
    });
    fc.assert(property, { seed: 58_001, numRuns: 500 });
  });

  it.each(['no', '=', '<<', '0X1F', '1_e3', '1:30', '2026-01-01 10:00:00'])(
    'quotes the key and value %s',
    (word) => {
      expect(formatYaml({ [word]: word })).toBe(`"${word}": "${word}"`);
    },
  );

  it.each([
    ['one\ntwo\n', '|\n  one\n  two'],
    ['one \ntwo', '"one \\ntwo"'],
    ['\uffff', '"\\uffff"'],
    ['10.0.0.7', '10.0.0.7'],
    ['512Mi', '512Mi'],
    ['https://example.org/?a', 'https://example.org/?a'],
    [1e-7, '1.0e-7'],
  ])('writes %j as %j', (a, written) => expect(formatYaml({ a })).toBe(`a: ${written}`));
});
