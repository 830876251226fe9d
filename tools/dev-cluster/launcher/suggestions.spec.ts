import { expect, it } from '@jest/globals';
import { suggestMetactlArguments } from './suggestions.js';

const kindsFile = 'examples/kinds/placement.yaml';

it('suggests no list or rebuild without tables', () => {
  const suggested = suggestMetactlArguments({ hasTables: false, gathersProd: true }, kindsFile);
  expect(suggested.map((line) => line.split(' ')[0])).toEqual(['kind', 'cmd', 'cmd']);
});

it.each([
  ['in a spread namespace', false, kindsFile],
  ['without a clone', true, 'absent.yaml'],
])("does not suggest the README's example %s", (_case, gathersProd, file) => {
  expect(suggestMetactlArguments({ hasTables: true, gathersProd }, file)).toEqual(['kind list']);
});
