import { asRaftTerm } from '@metad/foundation';
import type { DryRunResult, PartitionIndex } from '../../outcome.js';
import { needsProbes } from '../../references/reference-effects.js';
import { TRANSACTION_LIMITS } from '../transaction-limits.js';
import { inStepOrder, mergePartOutcomes } from '../transaction-results.js';
import type { LeaderCaller } from './leader-caller.js';
import type { ProbingPart, ReferenceProber } from './reference-prober.js';
import {
  checkReadBytes,
  planClaimParts,
  planStepParts,
  type DrivenCommand,
  type PlannedPart,
} from './transaction-plan.js';
import type { TransactionPorts } from './transaction-ports.js';

/**
 * Continues the dry run of a home with the other parts and the probes. It ignores locks, so it needs
 * no order: it evaluates all parts with steps at once, and then all parts with claims.
 */
export async function dryRunOtherParts(
  ports: TransactionPorts,
  leaderCaller: LeaderCaller,
  referenceProber: ReferenceProber,
  driven: DrivenCommand,
  first: DryRunResult,
): Promise<DryRunResult> {
  if (!first.outcome.accepted) return first;
  const dueAt = ports.clock.monotonic() + TRANSACTION_LIMITS.decisionWaitMs;
  const home = { partition: driven.partition, index: first.outcome.index, term: asRaftTerm(0) };
  const results = [{ ...first, outcome: first.outcome }];
  const indexes: PartitionIndex[] = [[home.partition, home.index]];
  const probing: ProbingPart[] = [{ partition: home.partition, references: first.references }];
  const evaluate = ({ partition, payload }: PlannedPart) => {
    driven.onWait?.();
    const pending = leaderCaller.call(partition, dueAt, (leader) =>
      leader.dryRun(partition, payload),
    );
    pending.catch(() => undefined); // The dry run may end at an earlier part.
    return { partition, payload, pending };
  };
  const phases = [
    () => planStepParts(driven, home),
    () => planClaimParts(driven, home, results, ports),
  ];
  for (const plan of phases) {
    for (const { partition, payload, pending } of [...plan()].map(evaluate)) {
      const result = await pending;
      const { outcome } = result;
      if ('commands' in payload) indexes.push([partition, outcome.index]);
      if (!outcome.accepted) return { ...result, indexes };
      if ('commands' in payload) {
        results.push({ ...result, outcome });
        checkReadBytes(results);
      }
      probing.push({ partition, references: result.references });
    }
  }
  if (probing.some(({ references }) => needsProbes(references))) driven.onWait?.();
  const verdict = await referenceProber.check(driven, probing, dueAt, true);
  if ('rejection' in verdict) {
    const { index, time } = first.outcome;
    const outcome = { accepted: false, index, time, record: undefined, ...verdict } as const;
    return { duplicate: false, outcome, indexes, changes: [], grownBytes: 0, claims: [] };
  }
  return {
    ...first,
    indexes,
    outcome: mergePartOutcomes(results.map(({ outcome }) => outcome)),
    changes: inStepOrder(
      results.map(({ changes, outcome }) => [changes, outcome.positions?.events ?? []]),
    ),
  };
}
