import { describe, expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import {
  desiredReplicas,
  initialPartitionReplicas,
  isMoving,
  placementOf,
  replicaHolders,
  replicationFactor,
  requestedReplicationFactor,
} from './placement.js';
import { decideSystemCommand } from './system-rules.js';
import type { SystemCommand, SystemState } from './system-state.js';

const disks = { n1: 'a', n2: 'b', n3: 'c', n4: 'd' };
const [system, one] = [asPartitionId(0), asPartitionId(1)];
const create = (settings: object, featureLevel = 3) =>
  decideSystemCommand(null, {
    type: 'InitCluster',
    clusterId: 'c',
    incarnation: 'i',
    featureLevel,
    began: { disks, partitions: 1, ...settings },
  }).state!;
const placed = create({ replicas: 3, zones: {} });

/** Applies the commands, and checks that each is accepted and idempotent. */
const after = (from: SystemState, ...commands: SystemCommand[]) =>
  commands.reduce((before, command) => {
    const { state, refusal } = decideSystemCommand(before, command);
    expect(refusal).toBeNull();
    expect(decideSystemCommand(state, command).state ?? state).toEqual(state);
    return state!;
  }, from);
const ruleOf = (state: SystemState, command: SystemCommand) =>
  decideSystemCommand(state, command).refusal?.rule;
const move = (from: [number, number], ...target: string[]): SystemCommand => ({
  type: 'MoveReplicas',
  moves: [{ partition: 1, from, target }],
});
const settled = (generation: number): SystemCommand => ({
  type: 'Settled',
  partition: 1,
  generation,
  index: 7,
});
const factor = (value: 'all' | 3): SystemCommand => ({
  type: 'SetReplicationFactor',
  factor: value,
});

describe('the placement in partition 0', () => {
  it('is absent by default, and needs feature level 3', () => {
    expect(after(create({}), factor('all'))).toEqual(create({}));
    expect(create({})).not.toHaveProperty('placement');
    expect(ruleOf(create({}, 2), factor(3))).toBe('feature-level');
  });

  it('starts as the first Raft configuration, with partition 0 on every member', () => {
    expect(initialPartitionReplicas(placed.began, one)).toEqual(desiredReplicas(placed, one));
    expect(replicaHolders(placed, one)).toEqual(['n1', 'n2', 'n3']);
    expect(replicaHolders(placed, system)).toEqual(Object.keys(disks));
    expect(initialPartitionReplicas(placed.began, system)).toEqual(
      initialPartitionReplicas({ disks }, system),
    );
  });

  it('divides six initial members into two groups that share their partitions', () => {
    const began = { disks: { ...disks, n5: 'e', n6: 'f' }, partitions: 4, replicas: 3 as const };
    const groups = [1, 2, 3, 4].map((id) =>
      initialPartitionReplicas(began, asPartitionId(id)).voters.join(),
    );
    expect(groups).toEqual(['n1,n2,n3', 'n4,n5,n6', 'n1,n2,n3', 'n4,n5,n6']);
  });

  it('keeps every holder until the current generation has settled', () => {
    const moving = after(placed, move([0, 0], 'n1', 'n2', 'n4'), move([1, 0], 'n1', 'n2', 'n3'));
    expect([isMoving(moving, one), replicaHolders(moving, one)]).toEqual([
      true,
      Object.keys(disks),
    ]);
    expect(ruleOf(moving, settled(1))).toBe('placement-moved-on');
    const holders = ['n1', 'n2', 'n3'];
    expect(placementOf(after(moving, settled(2)), one)).toMatchObject({ holders, settledIndex: 7 });
  });

  it('skips a move that is outdated, empty or to a node that is no member', () => {
    const state = after(placed, move([0, 0], 'n1', 'n2', 'n4'), settled(1));
    const moves = [move([1, 0], 'n1', 'n2', 'n3'), move([1, 1]), move([1, 1], 'n1', 'n2', 'n9')];
    expect(after(state, ...moves)).toBe(state);
  });

  it('keeps a leaving member, also in partition 0, until its replicas have moved', () => {
    const forget = { type: 'ForgetDisk', node: 'n3', disk: 'c' } as const;
    const dismiss = { type: 'DismissMember', node: 'n3', returns: false } as const;
    const leaving = after(placed, dismiss, move([0, 0], 'n1', 'n2', 'n4'));
    expect(ruleOf(leaving, forget)).toBe('member-holds-replicas');
    expect(desiredReplicas(leaving, system).learners).toEqual(['n3']);
    expect(desiredReplicas(after(leaving, settled(1)), system).learners).toEqual([]);
    expect(after(leaving, settled(1), forget).members).toHaveLength(3);
  });

  it('ends only when every member holds everything, and never reuses a generation', () => {
    const returning = after(placed, factor('all'), move([0, 0], ...Object.keys(disks)));
    expect([requestedReplicationFactor(returning), replicationFactor(returning)]).toEqual([
      'all',
      3,
    ]);
    const ended = after(returning, settled(1));
    expect(replicationFactor(ended)).toBe('all');
    expect(ruleOf(after(ended, factor(3)), settled(1))).toBe('placement-moved-on');
  });

  it('keeps the factor in a new incarnation, with everything on the restored node', () => {
    const restored = after(placed, {
      type: 'BeginIncarnation',
      from: 'i',
      incarnation: 'j',
      clusterId: 'c',
      disks: { n4: 'new' },
      expected: ['n1'],
      featureLevel: 3,
    });
    const alone = { voters: ['n4'], learners: [] };
    expect([replicationFactor(restored), isMoving(restored, one)]).toEqual([3, false]);
    expect(desiredReplicas(restored, one)).toEqual(alone);
    expect(initialPartitionReplicas(restored.began, one)).toEqual(alone);
  });
});
