import type { PartitionId } from '@metad/foundation';
import {
  desiredReplicas,
  placementOf,
  replicaHolders,
  settledReplicas,
} from '@metad/state-machine';
import type { ClusterState } from './state/partition-directory.js';

/** Returns the nodes that must keep a replica of a partition, or null if every node must. */
export function placedHolders(
  state: ClusterState,
  partition: PartitionId,
): readonly string[] | null {
  return placementOf(state, partition) === null ? null : replicaHolders(state, partition);
}

/** Returns true if a node must keep a replica of a partition. */
export const isHolder = (state: ClusterState, partition: PartitionId, node: string): boolean =>
  placedHolders(state, partition)?.includes(node) ?? true;

/**
 * Returns true if a node's replica of a partition is neither arriving nor leaving. Only such a
 * replica is expected to have the partition's history and to hear from its leader.
 */
export function isSteadyHolder(state: ClusterState, partition: PartitionId, node: string): boolean {
  if (placementOf(state, partition) === null) return true;
  const { voters, learners } = desiredReplicas(state, partition);
  const isNode = (name: string): boolean => name === node;
  return settledReplicas(state, partition).some(isNode) && [...voters, ...learners].some(isNode);
}
