import type { NodeName } from '@metad/foundation';
import type { ConfState } from '../entry.js';

type VoteResult = 'won' | 'lost' | 'pending';

const majorityOf = (count: number): number => (count >> 1) + 1;

/** The voters that form quorums. `votersOutgoing` is empty except in a joint configuration. */
export interface VoterSets<P> {
  readonly voters: readonly P[];
  readonly votersOutgoing: readonly P[];
}

/**
 * Returns the largest value that a majority of `voters` has reached. There are few voters, so
 * nested loops are used instead of allocating and sorting an array.
 */
function highestMajorityValue<P>(voters: readonly P[], valueOf: (voter: P) => number): number {
  const needed = majorityOf(voters.length);
  let reached = 0;
  for (const voter of voters) {
    const value = valueOf(voter);
    if (value <= reached) continue;
    let count = 0;
    for (const other of voters) if (valueOf(other) >= value) count += 1;
    if (count >= needed) reached = value;
  }
  return reached;
}

/** Returns the largest value that a quorum has reached. A joint quorum needs both majorities. */
export function highestValueReachedByQuorum<P>(
  { voters, votersOutgoing }: VoterSets<P>,
  valueOf: (voter: P) => number,
): number {
  const incoming = highestMajorityValue(voters, valueOf);
  if (votersOutgoing.length === 0) return incoming;
  return Math.min(incoming, highestMajorityValue(votersOutgoing, valueOf));
}

function majorityVote(
  voters: readonly NodeName[],
  votes: ReadonlyMap<NodeName, boolean>,
): VoteResult {
  let granted = 0;
  let refused = 0;
  for (const voter of voters) {
    const vote = votes.get(voter);
    if (vote === true) granted += 1;
    if (vote === false) refused += 1;
  }
  const needed = majorityOf(voters.length);
  if (granted >= needed) return 'won';
  return voters.length - refused < needed ? 'lost' : 'pending';
}

/** Tallies an election. In a joint configuration, a candidate must win both sets of voters. */
export function tallyVotes(conf: ConfState, votes: ReadonlyMap<NodeName, boolean>): VoteResult {
  const incoming = majorityVote(conf.voters, votes);
  if (conf.votersOutgoing.length === 0) return incoming;
  const outgoing = majorityVote(conf.votersOutgoing, votes);
  if (incoming === 'lost' || outgoing === 'lost') return 'lost';
  return incoming === 'won' && outgoing === 'won' ? 'won' : 'pending';
}
