import { asNodeName, type NodeName, type PartitionId } from '@metad/foundation';
import { chooseVoters, type VoterCandidate } from '@metad/contract';
import type { DiskIdsByNode, DesiredReplicaSet } from '@metad/raft';
import { initialHolders, type KnownBootstrapConfig } from './initial-placement.js';
import { isActiveMember } from './member-rules.js';
import { activeMemberNames, joinedMemberNames } from './placement-rules.js';
import {
  holdsPlacedReplicas,
  type PartitionPlacement,
  type ReplicationFactor,
} from './placement-state.js';
import type { SystemState } from './system-state.js';

/** The part of the system state that determines where replicas are. */
export type PlacementView = Pick<SystemState, 'members' | 'pinned' | 'placement'>;

/**
 * Returns the replication factor in force. The result is `all` only if every member holds every
 * partition. While replicas are still being copied after a change to `all`, the result is 3.
 */
export function replicationFactor({
  placement,
}: Pick<SystemState, 'placement'>): ReplicationFactor {
  if (placement === undefined) return 'all';
  return placement.factor === 'all' ? 3 : placement.factor;
}

/** Returns the replication factor that the operator has set, even if it is not reached yet. */
export const requestedReplicationFactor = ({
  placement,
}: Pick<SystemState, 'placement'>): ReplicationFactor => placement?.factor ?? 'all';

/** Returns a partition's placement, or null if every member holds the partition. */
export const placementOf = (
  { placement }: Pick<SystemState, 'placement'>,
  of: PartitionId,
): PartitionPlacement | null => placement?.partitions[of - 1] ?? null;

/** Returns true if the partition has a target that has not settled yet. */
export function isMoving(state: Pick<SystemState, 'placement'>, of: PartitionId): boolean {
  const placement = placementOf(state, of);
  return placement !== null && placement.generation !== placement.settledGeneration;
}

/** Returns the nodes that must keep a replica of the partition open. */
export const replicaHolders = (state: PlacementView, of: PartitionId): readonly NodeName[] =>
  (placementOf(state, of)?.holders ?? joinedMemberNames(state)) as readonly NodeName[];

/**
 * Returns the nodes that had a complete replica, with history, when the partition's last move
 * settled. Without a placement, returns all members that have joined.
 */
export const settledReplicas = (state: PlacementView, of: PartitionId): readonly NodeName[] =>
  (placementOf(state, of)?.settled ?? joinedMemberNames(state)) as readonly NodeName[];

/**
 * Returns the voters and learners that a partition has when the cluster is created. This is the
 * partition's initial Raft configuration.
 */
export function initialPartitionReplicas(
  began: KnownBootstrapConfig,
  of: PartitionId,
): DesiredReplicaSet {
  const places = initialHolders(began, of).map((node) => ({ node: asNodeName(node) }));
  return divided(places, chooseVoters(of, places));
}

/**
 * Returns the voters and learners that a partition should have. Its actual Raft configuration may
 * still differ.
 */
export function desiredReplicas(state: PlacementView, of: PartitionId): DesiredReplicaSet {
  const target = placementOf(state, of)?.target;
  const desired = assignRoles(state, of, target ?? activeMemberNames(state));
  if (target !== undefined || state.placement === undefined) return desired;
  // A leaving member follows partition 0 for as long as it serves replicas of other partitions.
  const serving = state.members
    .filter(({ node, leaving }) => leaving === 'forGood' && holdsPlacedReplicas(state, node))
    .map(({ node }) => asNodeName(node));
  return { ...desired, learners: [...desired.learners, ...serving].sort() };
}

/**
 * Divides the nodes of a partition into voters and learners. Pinned voters apply once all of them
 * are among the nodes.
 */
export function assignRoles(
  { members, pinned }: PlacementView,
  of: PartitionId,
  nodes: readonly string[],
): DesiredReplicaSet {
  const holding = members.filter(({ node }) => nodes.includes(node));
  const places = holding.map(({ node, zone }): VoterCandidate => ({
    node: asNodeName(node),
    zone,
  }));
  const pins = pinned?.[of]?.map(asNodeName);
  if (pins?.every((node) => nodes.includes(node)) === true) return divided(places, pins);
  // Leaving members vote only if the partition would otherwise have fewer than three voters.
  const staying = places.filter((_place, at) => holding[at] && isActiveMember(holding[at]));
  return divided(places, chooseVoters(of, staying.length >= 3 ? staying : places));
}

function divided(
  places: readonly VoterCandidate[],
  voters: readonly NodeName[],
): DesiredReplicaSet {
  const names = places.map(({ node }) => node).sort();
  return { voters, learners: names.filter((name) => !voters.includes(name)) };
}

/**
 * Returns the disk id of each member, including members that are leaving. A node's Raft votes and
 * acknowledgements count only if it has this disk id.
 */
export const diskIdsOfMembers = ({ members }: Pick<SystemState, 'members'>): DiskIdsByNode =>
  Object.fromEntries(members.flatMap(({ node, disk }) => (disk === null ? [] : [[node, disk]])));
