import { describe, expect, it } from '@jest/globals';
import { checkLinearizable } from './linearizability.js';
import { uniqueModel, type UniqueInput } from './unique-model.js';

type Step = { input: UniqueInput; output?: string };
const take = (name: string, output = 'accepted'): Step => ({
  input: { kind: 'take', name },
  output,
});
const rejected = (name: string) => take(name, 'RULE_VIOLATED');
const read = (output: string): Step => ({ input: { kind: 'read' }, output });
const lost = ({ input }: Step): Step => ({ input });
const release: Step = { input: { kind: 'release', name: 'a' }, output: 'accepted' };
const handOver: Step = { input: { kind: 'hand over', name: 'a', to: 'b' }, output: 'accepted' };

const verdictOf = (steps: Step[]) =>
  checkLinearizable(
    uniqueModel,
    steps.map((step, at) => ({ ...step, calledAt: at, returnedAt: at + 0.5 })),
  ).kind;

describe('the model of a unique value', () => {
  it.each([
    ['one winner', [take('a'), rejected('b'), take('a'), read('a')]],
    ['a released value', [take('a'), release, read(''), take('b')]],
    ['a handover', [take('a'), handOver, rejected('a'), read('b')]],
    ['a winner without a reply', [lost(take('a')), read(''), rejected('b'), read('a')]],
    ['a loser without a reply', [lost(take('a')), take('b'), read('b')]],
  ])('accepts %s', (_name, steps) => expect(verdictOf(steps)).toBe('linearizable'));

  it.each([
    ['two winners', [take('a'), take('b')]],
    ['two winners without replies', [lost(take('a')), lost(take('b')), read('a,b')]],
    ['a race without a winner', [rejected('a'), rejected('b')]],
    ['a claim that outlasts its record', [take('a'), release, rejected('b')]],
    ['a claim without a record', [lost(take('a')), rejected('b'), read('')]],
    ['a claim that a handover loses', [take('a'), handOver, take('c')]],
    ['half of a handover', [take('a'), lost(handOver), read('')]],
  ])('rejects %s', (_name, steps) => expect(verdictOf(steps)).toBe('violation'));
});
