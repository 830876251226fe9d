import { DEFAULT_API_LIMITS } from '@metad/contract';
import { partitionKeyOf } from '@metad/kinds';
import { fetchClusterRules } from '../kinds/kind-reviewer.js';
import type { MetactlSession } from '../session/metactl-session.js';
import type { Write } from './demands.js';
import { SHORT_STEP_LIMIT, type StepLimit } from './write-planner.js';

const { batchCommandsMax, shortBatchCommandsMax } = DEFAULT_API_LIMITS;

/** Asks the cluster only if a plan of `stepCount` steps, each with an interim state, may need a long transaction. */
export async function fetchStepLimit(
  session: MetactlSession,
  stepCount: number,
): Promise<StepLimit> {
  if (2 * stepCount <= shortBatchCommandsMax) return SHORT_STEP_LIMIT;
  const { layout } = await fetchClusterRules(session);
  // Different keys share a partition only by chance, so a plan that relied on it would not be portable.
  const placeOf = ({ kind, namespace, before, after }: Write): string | null =>
    layout.isGathered(namespace)
      ? namespace
      : partitionKeyOf(kind, namespace, after ?? before ?? {});
  return (writes) =>
    new Set(writes.map(placeOf)).size === 1 ? batchCommandsMax : shortBatchCommandsMax;
}
