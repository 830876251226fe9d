// `SetRecord` is exempt from the conditions on parents and references, so `undo` checks them itself.
import { describeCondition, reviewConditions, type TargetReader } from '../planner/conditions.js';
import { writesOf } from '../planner/write-planner.js';
import { formatChangedRecord, type RevertWrite } from './changed-record.js';
import type { RevertRequest } from './execute-plan.js';
import type { UndoConflict } from './select-reverts.js';

const listedConditionsMax = 10;

/** Returns the records whose revert a condition would reject as an ordinary command, or might reject. */
export async function findConditionConflicts(
  writes: readonly RevertWrite[],
  readTarget: TargetReader,
): Promise<UndoConflict[]> {
  const { unmet, unchecked } = await reviewConditions(writes, readTarget);
  const hint = '--bypass reverts the record anyway';
  return [
    ...unmet.map(({ write, error }) => ({
      record: write.record,
      reason: `it would break ${describeCondition(error)}; ${hint}`,
    })),
    ...unchecked.map(({ write, due: { condition, kind, id } }) => ({
      record: write.record,
      reason: `the condition ${condition.name} can be checked only after ${kind} ${id} is reverted, so repeat the undo; ${hint}`,
    })),
  ];
}

/** Returns warnings about the conditions that would reject a plan's writes as ordinary commands. */
export async function describeBypassedConditions(
  { rounds }: { readonly rounds: readonly (readonly RevertRequest[])[] },
  readTarget: TargetReader,
): Promise<string[]> {
  const { unmet, unchecked } = await reviewConditions(rounds.flat().flatMap(writesOf), readTarget);
  const subjectOf = ({ record }: RevertWrite): string =>
    `the undo of ${formatChangedRecord(record)}`;
  return [
    ...listWarnings(
      unmet.map(({ write, error }) => `${subjectOf(write)} bypasses ${describeCondition(error)}`),
      `the undo bypasses ${unmet.length} conditions in all`,
    ),
    ...listWarnings(
      unchecked.map(
        ({ write, due: { condition, kind, id } }) =>
          `${subjectOf(write)} may bypass the condition ${condition.name}, which reads a managed field of ${kind} ${id}`,
      ),
      `the undo may bypass ${unchecked.length} such conditions in all`,
    ),
  ];
}

const listWarnings = (texts: readonly string[], total: string): string[] =>
  (texts.length > listedConditionsMax
    ? [...texts.slice(0, listedConditionsMax), total]
    : texts
  ).map((text) => `warning: ${text}`);
