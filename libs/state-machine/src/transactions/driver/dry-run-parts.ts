import { asRaftTerm } from '@metad/foundation';
import type { DryRunResult, PartitionIndex } from '../../outcome.js';
import { TRANSACTION_LIMITS } from '../transaction-limits.js';
import { inStepOrder, mergePartOutcomes } from '../transaction-results.js';
import type { LeaderCaller } from './leader-caller.js';
import { planOtherParts, type DrivenCommand } from './transaction-plan.js';
import type { TransactionPorts } from './transaction-ports.js';

/** Continues the dry run of a home with the other parts. It takes no lock and waits for none. */
export async function dryRunOtherParts(
  ports: TransactionPorts,
  leaderCaller: LeaderCaller,
  driven: DrivenCommand,
  first: DryRunResult,
): Promise<DryRunResult> {
  if (!first.outcome.accepted) return first;
  const dueAt = ports.clock.monotonic() + TRANSACTION_LIMITS.decisionWaitMs;
  const home = { partition: driven.partition, index: first.outcome.index, term: asRaftTerm(0) };
  const results = [{ ...first, outcome: first.outcome }];
  const indexes: PartitionIndex[] = [[home.partition, home.index]];
  for (const { partition, payload } of planOtherParts(driven, home, results, ports)) {
    driven.onWait?.();
    const result = await leaderCaller.call(partition, dueAt, (leader) =>
      leader.dryRun(partition, payload),
    );
    const { outcome } = result;
    if ('commands' in payload) indexes.push([partition, outcome.index]);
    if (!outcome.accepted) return { ...result, indexes };
    if ('commands' in payload) results.push({ ...result, outcome });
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
