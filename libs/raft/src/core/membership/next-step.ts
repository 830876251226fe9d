import type { NodeName } from '@metad/foundation';
import type { ConfChange, ConfState, ConfStep } from '../entry.js';
import { isJoint, membersOf } from './configuration.js';

/** What the leader of a partition knows of the others. */
interface MemberFacts {
  /** It has gone away. One that was never heard of may be there. */
  isDown(node: NodeName): boolean;
  /** Its replica answers and has nearly all that is committed: it can carry the partition. */
  isReady(node: NodeName): boolean;
}

/** Who should vote and who should learn; nobody else keeps a replica. */
export interface WantedReplicas {
  readonly voters: readonly NodeName[];
  readonly learners: readonly NodeName[];
}

export type NextStep =
  | { readonly kind: 'settled' }
  /** Until somebody has caught up, or come back. */
  | { readonly kind: 'wait'; readonly for: readonly NodeName[] }
  | { readonly kind: 'change'; readonly change: ConfChange };

/**
 * The next step from the members that a partition has to those that it should have. A pure
 * function of what is: whoever leads next computes the same, so a crash leaves nothing to clean up.
 *
 * 1. Who is missing learns first, one by one.
 * 2. All changes among the voters are made in one joint step, once those who are to vote have
 *    caught up. A majority of the new voters must be ready, or the partition would stand.
 * 3. Who should learn no more is let go.
 */
export function nextStep(conf: ConfState, wanted: WantedReplicas, facts: MemberFacts): NextStep {
  if (isJoint(conf)) return { kind: 'wait', for: [] };
  const present = membersOf(conf);
  const all = [...wanted.voters, ...wanted.learners];
  const missing = all.filter((node) => !present.includes(node));
  const coming = missing.find((node) => !facts.isDown(node));
  if (coming !== undefined) return change([{ action: 'addLearner', node: coming }]);
  return nextVoters(conf, wanted, facts) ?? nextGone(conf, all, missing);
}

/** Null when the right ones vote. */
function nextVoters(conf: ConfState, wanted: WantedReplicas, facts: MemberFacts): NextStep | null {
  const { voters } = wanted;
  const promoted = voters.filter((node) => !conf.voters.includes(node));
  const demoted = conf.voters.filter((node) => !voters.includes(node));
  if (promoted.length + demoted.length === 0) return null;
  const late = voters.filter((node) => !facts.isReady(node));
  const isTooEarly = late.length * 2 >= voters.length || late.some((one) => promoted.includes(one));
  if (isTooEarly) return { kind: 'wait', for: late };
  return change([
    ...promoted.map((node): ConfStep => ({ action: 'addVoter', node })),
    ...demoted.map((node): ConfStep => {
      return { action: wanted.learners.includes(node) ? 'addLearner' : 'remove', node };
    }),
  ]);
}

function nextGone(
  conf: ConfState,
  all: readonly NodeName[],
  missing: readonly NodeName[],
): NextStep {
  const gone = conf.learners.find((node) => !all.includes(node));
  if (gone !== undefined) return change([{ action: 'remove', node: gone }]);
  return missing.length > 0 ? { kind: 'wait', for: missing } : { kind: 'settled' };
}

const change = (steps: readonly ConfStep[]): NextStep => ({
  kind: 'change',
  change: { steps, autoLeave: true },
});
