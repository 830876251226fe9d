import type { PartitionReplicasReply, MemberStatus } from '@metad/contract';
import { asNodeName, asPartitionId } from '@metad/foundation';
import {
  assignRoles,
  describeMember,
  replicaHolders,
  type ClusterMember,
  type replicaRolesOf,
  type SystemState,
} from '@metad/state-machine';

type Roles = ReturnType<typeof replicaRolesOf>;

/**
 * Describes a member of a cluster with a replication factor. `replicas` is the number of user
 * partitions of which the member has a complete replica.
 *
 * `metactl` waits until `votes + learns - toVote` equals the number of
 * partitions. For a member that stays, `learns` therefore counts all partitions in which the member
 * does not vote, and `toVote` counts the replicas that have yet to arrive.
 */
export function describePlacedMember(
  state: SystemState,
  member: ClusterMember,
  system: Roles,
  partitions: readonly PartitionReplicasReply[],
): MemberStatus {
  const node = asNodeName(member.node);
  const isStaying = member.disk !== null && member.leaving === undefined;
  const roles = partitions.map(({ partition, replicas, target }): Roles => {
    const id = asPartitionId(partition);
    const votes = assignRoles(state, id, replicas).voters;
    const isCounted = isStaying || replicaHolders(state, id).includes(node);
    const isArriving = target.includes(node) && !replicas.includes(node);
    return {
      votes,
      learns: isCounted && !votes.includes(node) ? [node] : [],
      toVote: isArriving ? [node] : [],
    };
  });
  const isWaitedFor = partitions.some(({ waitingFor }) => waitingFor?.includes(node));
  return {
    ...describeMember(member, [system, ...roles]),
    replicas: partitions.filter(({ replicas }) => replicas.includes(node)).length,
    ...(isWaitedFor && { waitedFor: true }),
  };
}
