// Compiles the conditions on references (`whenSet`). A condition is compiled without the declaration
// of its target, which changes independently; `whyTargetDoesNotFit` checks the two against each other.
import { memoizeByObject } from '@metad/foundation';
import type { CheckDeclaration, KindDeclaration, ReferenceDeclaration } from '../../declaration.js';
import { isSecretField } from '../../secret-fields.js';
import { usesThroughReferences } from '../capacity-fields.js';
import { recordAsField, type Check } from '../checks/kind-checks.js';
import { compileCondition, type Condition } from '../expressions/condition.js';
import { ExpressionError, UnknownTargetInputError } from '../expressions/expression-error.js';
import {
  DYN,
  readableFieldsOf,
  typeOfField,
  withOnlyMembers,
  type ValueType,
} from '../expressions/value-types.js';

export interface ReferenceCondition extends Check {
  readonly reference: ReferenceDeclaration;
  /** The references to the same kind that have this rule, including `reference`. */
  readonly sharedBy: readonly ReferenceDeclaration[];
  /** The types of `self` and `target`, without the fields that the rule does not read. */
  readonly selfType: ValueType;
  readonly targetTypeIn: (target: KindDeclaration) => ValueType;
}

export const hasConditions = ({ references = [] }: KindDeclaration): boolean =>
  references.some(({ whenSet = {} }) => Object.keys(whenSet).length > 0);

/** Names the rule for which a kind's records must share the partition of their targets, if it has one. */
export function whyGathered(kind: KindDeclaration): string | null {
  if (usesThroughReferences(kind).length > 0) return 'consumes capacity through a reference';
  return hasConditions(kind) ? 'has a condition on a reference' : null;
}

/** Throws `ExpressionError`. */
export function compileReferenceCondition(
  kind: KindDeclaration,
  { rule }: CheckDeclaration,
  target = DYN,
): Condition {
  const condition = compileCondition(rule, typeOfField(recordAsField(kind)), target);
  if (condition.readsOldSelf)
    throw new ExpressionError('cannot use oldSelf; use it in a check of the kind');
  return condition;
}

/** A condition is no invariant, so it may also read the managed fields of its target. */
export const targetAsField = memoizeByObject((kind: KindDeclaration) => {
  const managed = Object.entries(kind.fields).filter(([, field]) => field.managed);
  return {
    type: 'object' as const,
    fields: { ...readableFieldsOf(kind), ...Object.fromEntries(managed) },
  };
});

const typeOfTarget = (kind: KindDeclaration): ValueType => typeOfField(targetAsField(kind));

/** Lists a kind's conditions in the order of the declaration. */
export const conditionsOf = memoizeByObject(
  (kind: KindDeclaration): readonly ReferenceCondition[] =>
    (kind.references ?? []).flatMap((reference, _, all) =>
      Object.entries(reference.whenSet ?? {}).map(([name, check]) => {
        const condition = compileReferenceCondition(kind, check);
        const hasRule = ({ whenSet = {} }: ReferenceDeclaration): boolean =>
          Object.values(whenSet).some(({ rule }) => rule.trim() === check.rule.trim());
        return {
          name,
          ...check,
          ...condition,
          reference,
          sharedBy: all.filter((other) => other.kind === reference.kind && hasRule(other)),
          selfType: withOnlyMembers(typeOfField(recordAsField(kind)), condition.inputs),
          targetTypeIn: memoizeByObject((target: KindDeclaration) =>
            withOnlyMembers(typeOfTarget(target), condition.targetInputs),
          ),
        };
      }),
    ),
);

/** Returns the reason why a condition of `kind` is invalid with this declaration of its target, or null. */
export function whyTargetDoesNotFit(
  kind: KindDeclaration,
  check: CheckDeclaration,
  target: KindDeclaration,
): string | null {
  try {
    compileReferenceCondition(kind, check, typeOfTarget(target));
    return null;
  } catch (error) {
    if (!(error instanceof ExpressionError)) throw error;
    return error instanceof UnknownTargetInputError && isSecretField(target.fields[error.input])
      ? `reads target.${error.input}, but an expression cannot read a secret field`
      : error.message;
  }
}
