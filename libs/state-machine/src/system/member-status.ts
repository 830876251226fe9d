import type { MemberStatus } from '@metad/contract';
import type { NodeName, PartitionId } from '@metad/foundation';
import type { ConfState } from '@metad/raft';
import { desiredReplicas } from './placement.js';
import type { ClusterMember, SystemState } from './system-state.js';

/**
 * The Raft roles of one partition's nodes. `votes` lists the current voters and `learns` the
 * current learners. `toVote` lists the nodes that should be voters but have not been promoted yet.
 */
export type PartitionVotersAndLearners = Readonly<
  Record<'votes' | 'learns' | 'toVote', readonly NodeName[]>
>;

export function replicaRolesOf(
  state: SystemState,
  of: PartitionId,
  now: ConfState | null,
): PartitionVotersAndLearners {
  const { voters: votes = [], learners: learns = [] } = now ?? {};
  const toVote = desiredReplicas(state, of).voters.filter((node) => !votes.includes(node));
  return { votes, learns, toVote };
}

/** Describes a member for operators, with the number of partitions in which it has each role. */
export function describeMember(
  { node, disk, zone, leaving }: ClusterMember,
  standings: readonly PartitionVotersAndLearners[],
): MemberStatus {
  const count = (list: keyof PartitionVotersAndLearners): number =>
    standings.filter((one) => (one[list] as readonly string[]).includes(node)).length;
  const state = disk === null ? 'expected' : 'member';
  const going = leaving && (leaving === 'toReturn' ? 'being replaced' : 'leaving');
  const toVote = count('toVote');
  return {
    node,
    state: going ?? state,
    votes: count('votes'),
    learns: count('learns'),
    ...(toVote > 0 && { toVote }),
    ...(zone !== undefined && { zone }),
    ...(disk !== null && { disk }),
  };
}

/**
 * Returns true if at least half of a partition's current voters, or of its desired voters, are
 * down. The current voters matter too, because changing the Raft configuration needs their
 * majority.
 */
export function lacksLiveVoterMajority(
  state: SystemState,
  of: PartitionId,
  { voters, votersOutgoing }: Pick<ConfState, 'voters' | 'votersOutgoing'>,
  isAlive: (node: NodeName) => boolean,
  desiredVoters = desiredReplicas(state, of).voters,
): boolean {
  const majorities = [desiredVoters, voters, votersOutgoing];
  return majorities.some((all) => all.length > 0 && all.filter(isAlive).length * 2 <= all.length);
}
