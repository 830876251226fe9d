import { nodeName, type NodeName, type PartitionId } from '@metad/foundation';
import { chooseVoters, type Place } from '@metad/contract';
import type { Beginning, Disks, WantedReplicas } from '@metad/raft';
import { isPresent } from './member-rules.js';
import type { SystemState } from './system-state.js';

/** Returns a partition's replicas at bootstrap, the configuration from which every log starts. */
export function firstReplicas(
  { disks }: Pick<Beginning, 'disks'>,
  of: PartitionId,
): WantedReplicas {
  const places = Object.keys(disks).map((node) => ({ node: nodeName(node) }));
  return divided(places, chooseVoters(of, places));
}

/** Returns the desired replicas of a partition. The partition's own log has the actual ones. */
export function wantedReplicas({ members, pinned }: SystemState, of: PartitionId): WantedReplicas {
  const places = members
    .filter(isPresent)
    .map(({ node, zone }): Place => ({ node: nodeName(node), zone }));
  return divided(places, pinned?.[of]?.map(nodeName) ?? chooseVoters(of, places));
}

function divided(places: readonly Place[], voters: readonly NodeName[]): WantedReplicas {
  const names = places.map(({ node }) => node).sort();
  return { voters, learners: names.filter((name) => !voters.includes(name)) };
}

/**
 * Returns, by node, the disks whose votes and acknowledgements count, including leaving members.
 */
export const disksOf = ({ members }: Pick<SystemState, 'members'>): Disks =>
  Object.fromEntries(members.flatMap(({ node, disk }) => (disk === null ? [] : [[node, disk]])));
