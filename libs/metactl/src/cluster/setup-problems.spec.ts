import { expect, it } from '@jest/globals';
import { findSetupProblems } from './setup-problems.js';

const revision = (number, id = `id${number}`) => ({ number, id });
const FOLDER = {
  format: 1 as const,
  setup: 'ours',
  ancestors: [2, 3, 4, 5].map((number) => revision(number)),
  nodes: { n1: [1, 3, 5] },
};
const member = (number, changes = {}, node = 'n1') => {
  const [installed, used] = [revision(number), revision(number)];
  const setup = { id: 'ours', installed, used, needs: null, differing: [], ...changes };
  return { node, version: '0.10.0', setup };
};

it.each([
  ['is down', { node: 'n1', version: null, setup: null }, 'n1 is down'],
  ['has no stamp', { node: 'n1', version: '0.10.0', setup: null }, 'n1 reports no revision'],
  ['lacks files', member(1), 'n1 is behind: it uses revision 1 and needs revision 3'],
  [
    'was not reloaded',
    member(3, { used: revision(1), needs: 'reload' }),
    'it uses revision 1 and its files have revision 3, so reload it',
  ],
  ['has edited settings', member(3, { needs: 'restart' }), 'files have changed, so restart it'],
  ['has an edited key', member(3, { differing: ['node.nk'] }), 'from revision 3: node.nk'],
  ['has another set-up', member(3, { id: 'theirs' }), 'another set-up'],
  ['has a later copy', member(6), 'is older or has forked'],
  ['has a forked copy', member(3, { installed: revision(3, 'x') }), 'has forked'],
])('names a member that %s', (_, one, problem) => {
  expect(findSetupProblems([one], FOLDER, 4)).toEqual([expect.stringContaining(problem)]);
});

it("requires only the changes of the member's own files, up to the given revision", () => {
  expect(findSetupProblems([member(3)], FOLDER, 4)).toEqual([]);
  expect(findSetupProblems([member(5)], FOLDER, 4)).toEqual([]);
  expect(findSetupProblems([member(3)], FOLDER, undefined)).toHaveLength(1);
  expect(findSetupProblems([member(3)], null, undefined)).toEqual([]);
});

it('compares the members with the nodes of the folder, unless changes may be outstanding', () => {
  const members = [member(3, {}, 'constructor')];
  expect(findSetupProblems(members, FOLDER, 4)).toEqual([]);
  expect(findSetupProblems(members, FOLDER, undefined)).toEqual([
    'constructor is a member, but is not in the folder',
    'n1 is in the folder, but is not a member',
  ]);
});
