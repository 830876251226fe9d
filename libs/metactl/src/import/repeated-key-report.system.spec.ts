import { expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import { RepeatedKeyReport } from './repeated-key-report.js';

const kind = parseKindDeclaration({ kind: 'region', about: 'Regions', key: ['name'] }, []);
const row = (name, namespace = 'prod') => ({
  isRow: true,
  command: { namespace, command: 'PutRegion', data: { name } },
});

function warningsOf(lines, keysMax?) {
  const warnings = [];
  const report = new RepeatedKeyReport((text) => warnings.push(text), keysMax);
  lines.forEach((line, at) => report.add({ ...line, number: at + 1, fileLine: at + 2 }, kind));
  report.end();
  return warnings;
}

it('names both lines of a key that rows or records repeat in one namespace', () => {
  const record = { command: { namespace: 'prod', kind: 'region', data: { name: 'b' } } };
  expect(warningsOf([row('a'), row('b'), row('a'), row('a', 'test'), record])).toEqual([
    'warning: line 4 repeats the key of line 2: region prod/a',
    'warning: line 6 repeats the key of line 3: region prod/b',
  ]);
});

it('accepts several commands for one record', () => {
  const { command } = row('a');
  expect(warningsOf([{ command }, { command }])).toEqual([]);
});

it('limits its output and its memory, and says so', () => {
  const warnings = warningsOf([row('a'), row('b'), ...Array(12).fill(row('a')), row('b')], 1);
  expect(warnings.slice(10)).toEqual([
    'warning: 12 lines in all repeat the key of an earlier line',
    'only the first 1 keys were checked for repetitions',
  ]);
});
