import { describe, expect, it } from '@jest/globals';
import { decideSystemCommand } from './system-rules.js';
import type { SystemCommand, SystemState } from './system-state.js';

const state: SystemState = {
  clusterId: 'c',
  incarnation: 'i2',
  former: ['i1'],
  featureLevel: 1,
  levelKnownBy: '0.1.0',
  began: { disks: { n1: 'a1', n2: 'a2' }, partitions: 8 },
  members: [
    { node: 'n1', disk: 'a1', zone: 'x' },
    { node: 'n2', disk: 'b2', leaving: 'toReturn' },
    { node: 'n3', disk: null },
  ],
  forgotten: { n2: 'a2', n9: 'a9' },
  pinned: { 1: ['n1'] },
  backedUpUntil: 7,
  kinds: { generation: 0, applied: [] },
};

const begin: Extract<SystemCommand, { type: 'BeginIncarnation' }> = {
  type: 'BeginIncarnation',
  from: 'i2',
  incarnation: 'i3',
  clusterId: 'c',
  featureLevel: 2,
  disks: { n1: 'c1' },
  expected: ['n4', 'n2'],
};

describe('a new incarnation', () => {
  it('keeps the disks that hold its data and retires the others', () => {
    expect(decideSystemCommand(state, begin).state).toEqual({
      clusterId: 'c',
      incarnation: 'i3',
      former: ['i1', 'i2'],
      featureLevel: 2,
      began: { disks: { n1: 'c1' }, partitions: 8 },
      members: [
        { node: 'n1', disk: 'c1' },
        { node: 'n2', disk: null },
        { node: 'n4', disk: null },
      ],
      forgotten: { n1: 'a1', n2: 'b2', n9: 'a9' },
      kinds: { generation: 0, applied: [] },
    });
  });

  it('can keep disks from the previous incarnation', () => {
    const survivor = { ...begin, disks: { n1: 'a1' } };
    expect(decideSystemCommand(state, survivor).state).toMatchObject({
      forgotten: { n2: 'b2', n9: 'a9' },
      members: [{ node: 'n1', disk: 'a1' }, { node: 'n2' }, { node: 'n4' }],
    });
  });

  it('starts once, only after the incarnation that it names, and never at a lower level', () => {
    const after = decideSystemCommand(state, begin).state;
    expect(decideSystemCommand(after, begin).state).toBe(after);
    const refused = (command: SystemCommand) => decideSystemCommand(state, command).refusal;
    expect(refused({ ...begin, from: 'i1' })).toMatchObject({ rule: 'incarnation-follows' });
    expect(refused({ ...begin, featureLevel: 0 })).toMatchObject({ rule: 'level-never-falls' });
  });
});
