import type { StateMark } from '@metad/state-machine';

/** What the replicas of a partition say of their state at one index. */
export interface Verdict {
  /** Held by more than half of the voters; null when no digest is. */
  readonly agreed: StateMark | null;
  /** Some have another digest than others. */
  readonly differs: boolean;
  /** Every voter has been heard. */
  readonly isComplete: boolean;
}

/** `marks`: one for each voter; null, or of another index, for one that cannot say. */
export function verdictOf(index: number, marks: readonly (StateMark | null)[]): Verdict {
  const votes = new Map<string, number>();
  let heard = 0;
  for (const mark of marks) {
    if (mark?.index !== index) continue;
    heard += 1;
    votes.set(mark.digest, (votes.get(mark.digest) ?? 0) + 1);
  }
  const winner = [...votes].find(([, count]) => count * 2 > marks.length);
  return {
    agreed: winner === undefined ? null : { index, digest: winner[0] },
    differs: votes.size > 1,
    isComplete: heard === marks.length,
  };
}
