import { asNodeName, asPartitionId } from '@metad/foundation';
import type { LeaderPlacement } from '@metad/raft';
import { desiredReplicas, type SystemState } from '@metad/state-machine';

/**
 * Returns the function from which the Raft node learns where leaders can be placed. The function
 * returns null in a cluster without a replication factor. Its result is rebuilt only when the
 * placement, the members or the pinned voters change, because the Raft node caches by identity.
 */
export function createLeaderPlacementReader(
  readState: () => SystemState | null,
): () => LeaderPlacement | null {
  let cached: { readonly state: SystemState; readonly result: LeaderPlacement } | null = null;
  return () => {
    const state = readState();
    if (state?.placement === undefined) return null;
    const { placement, members, pinned } = state;
    if (
      cached?.state.placement === placement &&
      cached.state.members === members &&
      cached.state.pinned === pinned
    ) {
      return cached.result;
    }
    const partitions = placement.partitions.map((_placement, at) => asPartitionId(at + 1));
    const voters = new Map(partitions.map((id) => [id, desiredReplicas(state, id).voters]));
    const zones = new Map(members.map(({ node, zone = '' }) => [asNodeName(node), zone]));
    cached = { state, result: { voters, zones } };
    return cached.result;
  };
}
