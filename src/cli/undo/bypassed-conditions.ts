import { describeCondition, reviewConditions, type TargetReader } from '../planner/conditions.js';
import { writesOf } from '../planner/write-planner.js';
import { formatChangedRecord } from './changed-record.js';
import type { UndoPlan } from './plan.js';

const listedConditionsMax = 10;

/** Returns warnings about the conditions on references that would reject a plan's writes as ordinary commands. */
export async function describeBypassedConditions(
  { rounds }: UndoPlan,
  readTarget: TargetReader,
): Promise<string[]> {
  const { unmet } = await reviewConditions(rounds.flat().flatMap(writesOf), readTarget);
  const warnings = unmet
    .slice(0, listedConditionsMax)
    .map(
      ({ write, error }) =>
        `warning: the undo of ${formatChangedRecord(write.record)} bypasses ${describeCondition(error)}`,
    );
  const more = unmet.length - warnings.length;
  return more === 0
    ? warnings
    : [...warnings, `warning: the undo bypasses ${unmet.length} conditions in all`];
}
