import { asLogIndex, type LogIndex, type NodeName, type Random } from '@metad/foundation';
import type { ConfState, DesiredReplicaSet } from '../../../core/index.js';

/** The placement of the simulated partition, which production stores in partition 0. */
export interface PlacementRecord {
  /** Incremented whenever the target changes. */
  readonly generation: number;
  readonly target: DesiredReplicaSet;
  /** True if the leader has reported that the partition's configuration equals the target. */
  readonly isSettled: boolean;
  /** The nodes that must keep a replica: the last settled set and every node in a later target. */
  readonly holders: readonly NodeName[];
  /** A log index at which the configuration was the last settled set. */
  readonly settledIndex: LogIndex;
}

export const replicasOf = ({ voters, learners }: DesiredReplicaSet): NodeName[] => [
  ...voters,
  ...learners,
];

export function initialPlacement(voters: readonly NodeName[]): PlacementRecord {
  const target = { voters, learners: [] };
  return { generation: 0, target, isSettled: true, holders: voters, settledIndex: asLogIndex(0) };
}

export function withTarget(placement: PlacementRecord, target: DesiredReplicaSet): PlacementRecord {
  if (JSON.stringify(target) === JSON.stringify(placement.target)) return placement;
  const holders = [...new Set([...placement.holders, ...replicasOf(target)])];
  return { ...placement, generation: placement.generation + 1, target, isSettled: false, holders };
}

export function withSettled(placement: PlacementRecord, settledIndex: LogIndex): PlacementRecord {
  return { ...placement, isSettled: true, holders: replicasOf(placement.target), settledIndex };
}

/**
 * Returns the replicas that the leader works towards next. As in the server, a voter that leaves is
 * first made a learner, and is removed after the new voters have taken over.
 */
export function nextReplicas(target: DesiredReplicaSet, conf: ConfState): DesiredReplicaSet {
  const demoted = conf.voters.filter((node) => !replicasOf(target).includes(node));
  return { ...target, learners: [...target.learners, ...demoted] };
}

/** Returns a target with `count` voters from `members`, which keeps as many of `kept` as it can. */
export function fillTarget(
  kept: readonly NodeName[],
  members: readonly NodeName[],
  count: number,
  random: Random,
): DesiredReplicaSet {
  const voters = kept.filter((node) => members.includes(node));
  const free = members.filter((node) => !voters.includes(node));
  while (voters.length > count) voters.splice(random.below(voters.length), 1);
  while (voters.length < count && free.length > 0) {
    voters.push(...free.splice(random.below(free.length), 1));
  }
  return { voters: voters.sort(), learners: [] };
}

/**
 * Picks the next target. Most targets replace one replica, as the production planner does. The rest
 * replace several replicas, change the replication factor or put a replica on every member.
 */
export function drawTarget(
  { voters }: DesiredReplicaSet,
  members: readonly NodeName[],
  random: Random,
): DesiredReplicaSet {
  const choice = random.below(10);
  if (choice === 0) return fillTarget(voters, members, members.length >= 5 ? 5 : 3, random);
  if (choice === 1) return { voters, learners: members.filter((node) => !voters.includes(node)) };
  if (choice === 2) return fillTarget(voters, members, 2, random);
  if (choice < 5) return fillTarget([], members, 3, random);
  const leaving = members.length > 3 ? voters[random.below(voters.length)] : undefined;
  const others = members.filter((node) => node !== leaving);
  return fillTarget(voters, others, 3, random);
}
