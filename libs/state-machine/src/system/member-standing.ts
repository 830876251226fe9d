import type { NodeName, PartitionId } from '@metad/foundation';
import type { ConfState } from '@metad/raft';
import { wantedReplicas } from './placement.js';
import type { Member, SystemState } from './system-state.js';

/** Of one partition: who votes, who learns, and who has yet to be given a vote. */
export type Standing = Readonly<Record<'votes' | 'learns' | 'toVote', readonly NodeName[]>>;

export function standingIn(state: SystemState, of: PartitionId, now: ConfState | null): Standing {
  const { voters: votes = [], learners: learns = [] } = now ?? {};
  const toVote = wantedReplicas(state, of).voters.filter((node) => !votes.includes(node));
  return { votes, learns, toVote };
}

/** A member as operators see it, with the number of partitions in which it does what. */
export function describeMember(
  { node, disk, zone, leaving }: Member,
  standings: readonly Standing[],
): object {
  const count = (list: keyof Standing): number =>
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
 * Whether too few are alive of those who should vote, or of those who do: without a majority of
 * these, nobody can be given their votes.
 */
export function lacksMajority(
  state: SystemState,
  of: PartitionId,
  { voters, votersOutgoing }: Pick<ConfState, 'voters' | 'votersOutgoing'>,
  isAlive: (node: NodeName) => boolean,
): boolean {
  const majorities = [wantedReplicas(state, of).voters, voters, votersOutgoing];
  return majorities.some((all) => all.length > 0 && all.filter(isAlive).length * 2 <= all.length);
}
