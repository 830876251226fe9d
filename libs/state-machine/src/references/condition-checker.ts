import type { Rejection, StoredRecord } from '@metad/eventsourcing';
import { isBeingDeleted, type KindDeclaration } from '@metad/kinds';
import {
  checkCondition,
  conditionBudget,
  conditionsOf,
  dueConditionsOf,
  type DueCondition,
  type KindRegistry,
} from '@metad/kinds/rules';
import type { RecordStore } from '../records/record-store.js';
import type { EntryExecution } from '../state/entry-execution.js';
import { targetName } from './reference-effects.js';

/**
 * Checks the conditions on parents and references against the targets in this partition.
 *
 * A step may name a target that a later step creates. Such a condition is checked after the last step,
 * if the record still names that target. The reference itself rejects a target that stays missing.
 */
export class ConditionChecker {
  constructor(
    private readonly registry: KindRegistry,
    private readonly store: RecordStore,
  ) {}

  checkWrite(
    kind: KindDeclaration,
    before: StoredRecord | null,
    after: StoredRecord,
    execution: EntryExecution,
  ): Rejection | null {
    if ((kind.references ?? kind.parent) === undefined || conditionsOf(kind).length === 0)
      return null;
    const { namespace, key } = after;
    const dueAt = (record: StoredRecord | null): DueCondition[] => {
      const due = record === null ? [] : dueConditionsOf(kind, before?.value ?? null, record.value);
      return execution.keepsValues
        ? due.filter(({ condition }) => condition.option !== 'whenChanged')
        : due;
    };
    const missing: DueCondition[] = [];
    const rejection = this.check(dueAt(after), namespace, execution, missing);
    if (missing.length === 0) return rejection;
    const names = new Set(missing.map(targetName));
    execution.deferredChecks.push(() => {
      const due = dueAt(this.store.get(kind.kind, namespace, key));
      return this.check(
        due.filter((one) => names.has(targetName(one))),
        namespace,
        execution,
      );
    });
    return rejection;
  }

  /** Skips the conditions that have no target, and adds them to `missing`. */
  private check(
    conditions: readonly DueCondition[],
    namespace: string,
    { context }: EntryExecution,
    missing: DueCondition[] = [],
  ): Rejection | null {
    if (conditions.length === 0) return null;
    const budget = conditionBudget(context);
    for (const due of conditions) {
      const kind = this.registry.kind(due.kind)?.declaration;
      const target = this.store.get(due.kind, namespace, due.id);
      // No reference may name a record that is being deleted, but such a parent still has children.
      const isReference = due.condition.variable === 'target';
      if (!kind || target === null || (isReference && isBeingDeleted(kind, target.value))) {
        missing.push(due);
        continue;
      }
      const rejection = checkCondition(due, kind, target.value, budget);
      if (rejection !== null) return rejection;
    }
    return null;
  }
}
