import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from '@jest/globals';
import { compileExpression } from '../../libs/kinds/src/rules/expressions/expression.js';
import { meteredFunctions } from '../../libs/kinds/src/rules/expressions/metering.js';
import { WorkBudget } from '../../libs/kinds/src/rules/expressions/work-budget.js';
import { readGoldenJson } from './released-files.js';

// Results and costs are part of the log format. test/system/consensus/node-versions.long.spec.ts evaluates the
// golden file on every supported Node.js version and in other time zones.

const [text, integer, json, time] = ['text', 'integer', 'json', 'time'].map((type) => ({ type }));
const address = { type: 'object', fields: { host: text, port: { ...integer, optional: true } } };
const FIELDS = {
  name: text,
  disk: text,
  zones: text,
  long: text,
  note: text,
  size: integer,
  ratio: { type: 'number' },
  since: time,
  tags: { type: 'list', max: 64 },
  labels: { type: 'labels' },
  quotas: { type: 'map', of: integer },
  address,
  extra: json,
};
const RECORD = {
  name: 'db',
  disk: '500Gi',
  zones: 'a,b',
  long: 'x'.repeat(1_000),
  size: 7,
  ratio: 0.5,
  since: '2026-03-08T05:00:00.000Z',
  tags: ['x', 'y'],
  labels: { b: '1', a: '2', 9: '3', 10: '4' },
  quotas: { cpu: 3 },
  address: { host: 'h', port: 80, removed: 1 },
  extra: { n: 3, none: null },
};
const [ERROR, WORK] = [Symbol('error'), Symbol('work')];
const repeated = (start, step, times) => `size([${start}]${`.map(s, ${step})`.repeat(times)})`;

/** The expression, its result, and the field that stores it unless that is a `json` field. */
const CASES = [
  ["string(self.size) + 'Gi'", '7Gi', text],
  ["int(self.disk.find('[0-9]+'))", 500, integer],
  ["self.zones.split(',')", ['a', 'b'], FIELDS.tags],
  ['size(self.tags) > 0 ? self.tags[0] : null', 'x', text],
  ["has(self.note) ? self.note : 'none'", 'none', text],
  ['has(self.note) ? [self.note] : []', [], FIELDS.tags],
  ["{'host': self.name, 'port': 5432}", { host: 'db', port: 5432 }, address],
  ["{'host': self.name, 'port': null}", { host: 'db' }, address],
  ["self.since + duration('24h')", '2026-03-09T05:00:00.000Z', time],
  ["timestamp('2026-01-01T09:00:00+09:00')", '2026-01-01T00:00:00.000Z', time],
  ["timestamp(0) - duration('1us')", '1969-12-31T23:59:59.999Z', time],
  ['timestamp(int(self.since)) == self.since', true],
  ['[string(self.since), string(self.since - self.since)]', ['2026-03-08T05:00:00Z', '0s']],
  ['[-self.size / 2, self.size % 4, self.quotas.cpu * self.address.port - 1]', [-3, 3, 239]],
  [
    "[self.ratio * 3.0, double('1e3'), int(2.9), -0.0, string(0.1 + 0.2)]",
    [1.5, 1000, 2, 0, '0.30000000000000004'],
  ],
  ["[1 < 2, 2 <= 1.5, 'a' >= 'B', 1 != 1, !bool('true')]", [true, false, true, false, false]],
  ['self.labels.map(key, key)', ['10', '9', 'a', 'b']],
  ['self.address', { host: 'h', port: 80 }],
  ['self.extra', { n: 3, none: null }],
  ['self.extra.n / 2.0', 1.5],
  ['self.extra.n', 3, integer],
  ["{'db': 1}[self.name] + {7: 2}[self.size]", 3],
  ["['x' in self.tags, 'z' in self.labels, has(self.labels.a)]", [true, false, true]],
  ["self.tags.filter(t, t != 'x') + self.tags.map(t, t == 'x', t + t)", ['y', 'xx']],
  ['self.tags.map(a, self.tags.map(b, a + b).join())', ['xxxy', 'yxyy']],
  [
    "[self.tags.all(t, t == 'x'), self.tags.exists(t, t == 'x'), self.tags.exists_one(t, true)]",
    [false, true, false],
  ],
  ["['😀ab'.size(), '😀aa'.indexOf('a'), '😀aa'.lastIndexOf('a'), ''.indexOf('a')]", [3, 1, 2, -1]],
  [
    "['😀ab'.substring(1), '😀ab'.substring(0, 1), '😀a'.split('').join('-')]",
    ['ab', '😀', '😀-a'],
  ],
  ["['ÄB'.lowerAscii(), 'äb'.upperAscii(), ' a '.trim()]", ['Äb', 'äB', 'a']],
  ["['aba'.replace('a', '$&'), 'ab'.replace('', '-'), 'a'.find('b')]", ['$&b$&', '-a-b-', '']],
  ["self.long.contains('xxxxxxxx') && self.disk.startsWith('5') && self.disk.endsWith('i')", true],
  ["self.long.matches('^(x+)+y$')", false],
  ["['10.0.0.1', '::', '1:2:3:4:5:6:7:8', '64:ff9b::1.2.3.4'].all(a, isIP(a))", true],
  [
    "['', '1.2.3', '1.2.3.256', '01.2.3.4', ':::', '1::2::3', 'fe80::1%a'].exists(a, isIP(a))",
    false,
  ],
  [`size('${'('.repeat(30)}') // ${'('.repeat(30)}\n`, 30],
  ["self.note == '' || true", true],
  [
    "[[], self.tags, [1, '1'], [['a,b'], ['a', 'b']], [timestamp(1), duration('1s')]].all(l, l.unique())",
    true,
  ],
  [
    "[[1, 1.0], [{'a': 1, 'b': 2}, {'b': 2, 'a': 1}], [self.since, self.since]].exists(l, l.unique())",
    false,
  ],
  ...[
    'self.note',
    'self.tags[2]',
    '1 / 0',
    '1.0 / 0.0',
    '9007199254740991 + 1',
    "int('')",
    "int('0x10')",
    "double('')",
    "'a'.substring(2)",
    "timestamp('2026-02-30T00:00:00Z')",
    "timestamp('2026-01-01T00:00:00')",
    "duration('1s')",
    '{1: 2}',
    "{'__proto__': 1}",
    `[1]${'.map(s, [[[[s]]]])'.repeat(8)}`,
  ].map((source) => [source, ERROR]),
  ['dyn(self.ratio)', ERROR, integer],
  [repeated('self.long', 's + s', 8), 1],
  [repeated('self.long', 's + s', 12), WORK],
  [`${repeated('self.long', 's + s', 12)} == 1 || true`, WORK],
  [repeated("self.long.split('')", 's + s', 8), WORK],
  [`[self.long]${'.map(s, [s, s])'.repeat(12)}`, WORK],
  ["size([self.long.replace('x', self.long)])", WORK],
  ["size([self.long.split('').join(self.long)])", WORK],
  ["self.long.matches('[a-z]{500}')", WORK],
  ["[self.long.split('')].all(l, l.all(a, l.all(b, true)))", WORK],
  ["[self.long.split('')].all(l, l.all(a, l.exists(b, true)))", WORK],
];

function evaluate({ source, field = json }, fields = FIELDS, record = RECORD) {
  const budget = new WorkBudget();
  const { cause: _, ...result } = compileExpression(source, fields, field).evaluate(record, budget);
  return { source, field, result, cost: budget.spent };
}

const read = (path) => readFileSync(join(import.meta.dirname, '../..', path), 'utf8');

describe('an expression', () => {
  it.each(CASES.map(([source, value, field]) => ({ source, value, field })))(
    'evaluates $source',
    ({ value, ...input }) => {
      expect(evaluate(input).result).toEqual(
        typeof value === 'symbol' ? { failure: value.description } : { value },
      );
    },
  );

  it('has the golden result and cost', async () => {
    const { fields, record, cases } = await readGoldenJson('expressions', 5, () => ({
      fields: FIELDS,
      record: RECORD,
      cases: CASES.map(([source, , field]) => evaluate({ source, field })),
    }));
    expect(cases.map((one) => evaluate(one, fields, record))).toEqual(cases);
  });

  it('has the golden cause of each failure', async () => {
    const causeOf = (source, field = json) =>
      compileExpression(source, FIELDS, field).evaluate(RECORD, new WorkBudget()).cause;
    const causes = Object.fromEntries(
      [
        ...CASES.filter(([, result]) => result === ERROR),
        ["duration('1w')"],
        ["bool('yes')"],
        ['9223372036854775807 + 1'],
        ['timestamp(9223372036854775807)'],
        ['dyn([1]).join()'],
        ['dyn(1) + 1.0'],
        ["{self.name: 1, 'db': 2}"],
        ['self.labels.z == self.name || 1 / 0 == 1'],
      ].map(([source, , field]) => [source, causeOf(source, field)]),
    );
    expect(causes).toMatchObject({
      'self.note': 'there is no note',
      '1 / 0': 'a number is divided by zero',
      "duration('1w')": expect.stringContaining('in the units h, m, s'),
    });
    expect(causes).toEqual(await readGoldenJson('evaluation-causes', 11, () => causes));
  });

  it('can copy any value for which a record has room twice, and map the longest list', () => {
    const record = { extra: Array(16_384).fill(0), tags: Array(1_024).fill('abc') };
    expect(evaluate({ source: 'self.extra' }, FIELDS, record).result).toEqual({
      value: record.extra,
    });
    expect(evaluate({ source: 'self.tags.map(t, t.trim())' }, FIELDS, record).result).toEqual({
      value: record.tags,
    });
  });

  it.each(
    [
      ['1 +', 'syntax error at 1:'],
      ['', 'syntax error'],
      ['self.constructor', 'unknown field constructor'],
      ['[self.address].map(a, a.hots)[0]', 'unknown field hots'],
      ["self['name']", 'read a field as self.<field>'],
      ['self.tags.map(self, self.name)', 'must not name a variable self'],
      ['self.since.getHours()', 'unknown function getHours'],
      ["'%d'.format([1])", 'unknown function format'],
      ['google.protobuf.Duration{}', 'cannot create the message'],
      ['1u', 'unsupported type uint'],
      ['99999999999999999999', 'more than 64 bits'],
      ['self.size * 1.5', 'cannot apply * to (int, double)'],
      ["self.size == '7'", 'compares int with string'],
      ['self.size ? [] : []', 'uses int as a condition'],
      ['self.name', 'gives string where the field needs list'],
      ['self.size > 1 ? self.tags : 1', 'gives int where the field needs list'],
      ['self.tags.map(t, size(t))', 'gives int where the field needs string'],
      ['self.name.matches(self.disk)', 'literal pattern'],
      ["self.name.matches('(?=a)')", 'invalid RE2 pattern'],
      [`self.name.find('${'.{999}'.repeat(6)}')`, 'more than 5000 RE2 instructions'],
      ['self.tags.map(a, self.tags.map(b, self.tags.map(c, c)))', '262144 iterations'],
      [`[self.name]${'.map(s, s + s)'.repeat(40)}`, 'is too costly'],
      ['('.repeat(4_000), 'must not nest'],
      [`1${'+1'.repeat(100)}`, 'must not nest'],
      [`[${'1,'.repeat(512)}]`, 'more than 512 operations'],
    ].map(([source, reason]) => [reason, source]),
  )('is rejected: %s', (reason, source) => {
    expect(() => compileExpression(source, FIELDS, FIELDS.tags)).toThrow(reason);
  });
});

it('documents and evaluates every function', () => {
  const names = meteredFunctions().map(({ name }) => name.replace(/[_@]/g, ''));
  for (const page of [
    read('docs/reference/expressions.md'),
    CASES.map(([source]) => source).join(),
  ])
    expect(names.filter((name) => !page.includes(name))).toEqual([]);
});

it('pins the CEL library and its dependencies', () => {
  const { dependencies } = JSON.parse(read('package.json'));
  const library = JSON.parse(read('node_modules/cel-1/package.json'));
  const peers = [...Object.keys(library.peerDependencies), 're2js'].map(
    (name) => dependencies[name],
  );
  for (const version of [...peers, ...Object.values(library.dependencies)])
    expect(version).toMatch(/^[\d.]+$/);
  for (const path of [
    'package.json',
    'libs/client/package.json',
    'docs/reference/expressions.md',
    'libs/kinds/src/rules/expressions/cel-library.ts',
  ])
    expect(read(path)).toContain(`npm:@bufbuild/cel@${library.version}`);
});
