import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { asNodeName } from '@metad/foundation';
import type { NodeName } from '@metad/foundation';
import type { ConfChange, ConfState } from '../entry.js';
import {
  applyConfChange,
  isJointConfiguration,
  isVoter,
  membersOf,
  votersOf,
} from './configuration.js';

const names = ['a', 'b', 'c', 'd', 'e'].map(asNodeName);
const action = fc.constantFrom('addVoter' as const, 'addLearner' as const, 'remove' as const);
const step = fc.record({ action, node: fc.constantFrom(...names) });
const change: fc.Arbitrary<ConfChange> = fc.record({
  steps: fc.array(step, { maxLength: 4 }),
  autoLeave: fc.boolean(),
});
const first: ConfState = {
  voters: names.slice(0, 3),
  votersOutgoing: [],
  learners: [],
  learnersNext: [],
  autoLeave: false,
};

/** Returns every subset that is a majority of both the incoming and the outgoing voters. */
function quorumsOf(conf: ConfState): readonly ReadonlySet<NodeName>[] {
  const isMajority = (voters: readonly NodeName[], set: ReadonlySet<NodeName>): boolean =>
    voters.length === 0 || voters.filter((voter) => set.has(voter)).length * 2 > voters.length;
  return Array.from({ length: 1 << names.length }, (_, bits) => {
    return new Set(names.filter((_name, at) => (bits >> at) & 1));
  }).filter((set) => isMajority(conf.voters, set) && isMajority(conf.votersOutgoing, set));
}

/** Returns the configurations that a list of changes produces, skipping invalid changes. */
function follow(changes: readonly ConfChange[]): readonly ConfState[] {
  const confs = [first];
  for (const next of changes) {
    const conf = applyConfChange(confs[confs.length - 1] as ConfState, next);
    if (conf !== null) confs.push(conf);
  }
  return confs;
}

const isSortedSet = (list: readonly string[]): boolean =>
  list.every((name, at) => at === 0 || (list[at - 1] as string) < name);

describe('membership changes', () => {
  it('keep every quorum overlapping with those of the previous configuration', () => {
    fc.assert(
      fc.property(fc.array(change, { maxLength: 8 }), (changes) => {
        const confs = follow(changes);
        for (let at = 1; at < confs.length; at += 1) {
          const quorums = quorumsOf(confs[at] as ConfState);
          const disjoint = quorumsOf(confs[at - 1] as ConfState).filter((before) =>
            quorums.some((after) => ![...before].some((name) => after.has(name))),
          );
          expect(disjoint).toEqual([]);
        }
      }),
      { numRuns: 50 },
    );
  });

  it('always leave a voter, and never make a node both voter and learner', () => {
    fc.assert(
      fc.property(fc.array(change, { maxLength: 8 }), (changes) => {
        for (const conf of follow(changes)) {
          const lists = [conf.voters, conf.votersOutgoing, conf.learners, conf.learnersNext];
          expect(lists.every(isSortedSet)).toBe(true);
          expect(conf.voters.length).toBeGreaterThan(0);
          expect(conf.learners.filter((name) => isVoter(conf, name))).toEqual([]);
          expect(conf.learnersNext.every((name) => conf.votersOutgoing.includes(name))).toBe(true);
          expect(conf.learnersNext.filter((name) => conf.voters.includes(name))).toEqual([]);
          expect(membersOf(conf)).toEqual(
            names.filter((name) => isVoter(conf, name) || conf.learners.includes(name)),
          );
          expect(votersOf(conf)).toEqual(names.filter((name) => isVoter(conf, name)));
        }
      }),
    );
  });

  it('go through a joint configuration exactly when they have several steps', () => {
    fc.assert(
      fc.property(change, (next) => {
        const conf = applyConfChange(first, next);
        if (conf !== null) expect(isJointConfiguration(conf)).toBe(next.steps.length > 1);
      }),
    );
  });

  it('result in the requested voters after the joint configuration ends', () => {
    fc.assert(
      fc.property(fc.array(step, { minLength: 2, maxLength: 5 }), (steps) => {
        const joint = applyConfChange(first, { steps, autoLeave: true });
        if (joint === null) return;
        const final = applyConfChange(joint, { steps: [], autoLeave: false });
        const wanted = new Map(first.voters.map((name) => [name, 'addVoter']));
        for (const { action: what, node } of steps) wanted.set(node, what);
        const named = (what: string): readonly NodeName[] =>
          names.filter((name) => wanted.get(name) === what);
        expect(final?.voters).toEqual(named('addVoter'));
        expect(final?.learners).toEqual(named('addLearner'));
        expect(final && isJointConfiguration(final)).toBe(false);
      }),
    );
  });
});
