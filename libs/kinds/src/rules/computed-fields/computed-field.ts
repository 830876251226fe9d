import { isJsonEqual, rejection, type JsonRecordData, type Rejection } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import {
  fieldDefaultValue,
  type FieldDeclaration,
  type KindDeclaration,
} from '../../declaration.js';
import { compileExpression, type Expression } from '../expressions/expression.js';
import { readableFieldsOf } from '../expressions/value-types.js';
import type { WorkBudget } from '../expressions/work-budget.js';
import { normalizeFieldValue } from '../field-values.js';

/** Carries a rejection out of a computation. `catchRejection` turns it into a result. */
export class ComputationRejected extends Error {
  constructor(readonly rejection: Rejection) {
    super(rejection.message);
  }
}

export function catchRejection<Result>(compute: () => Result): Result | ComputationRejected {
  try {
    return compute();
  } catch (error) {
    if (error instanceof ComputationRejected) return error;
    throw error;
  }
}

export const rejectField = (field: string, message: string): ComputationRejected =>
  new ComputationRejected(rejection('RULE_VIOLATED', 'computed-field', message, { field }));

/** A top-level field with the option `from`. */
export class ComputedField {
  /** The other field of a pair, which is two fields that are computed from each other. */
  partner: ComputedField | null = null;
  /** The value of the field if its expression gives none. */
  readonly fallback: unknown;
  private readonly expression: Expression;

  /** Throws `ExpressionError`. */
  constructor(
    kind: KindDeclaration,
    readonly name: string,
    readonly declaration: FieldDeclaration,
  ) {
    const { from = '', ...plain } = declaration;
    this.expression = compileExpression(from, readableFieldsOf(kind), declaration);
    this.fallback = this.toStoredForm(fieldDefaultValue(plain) ?? undefined);
  }

  get inputs(): readonly string[] {
    return this.expression.inputs;
  }

  /** True if a write may remove the field's value, or reset it to a default. */
  get isClearable(): boolean {
    return this.declaration.optional === true || this.fallback !== undefined;
  }

  /** Returns the value that follows from `data`, or undefined. Throws `ComputationRejected`. */
  compute(data: JsonRecordData, budget: WorkBudget): unknown {
    const { name, partner } = this;
    if (partner !== null && data[partner.name] === undefined) return this.fallback;
    const result = this.expression.evaluate(data, budget);
    if ('value' in result)
      return result.value === null ? this.fallback : this.toStoredForm(result.value);
    if (result.failure === 'error') {
      const inputs = this.inputs.map((input) => (input in data ? input : `the absent ${input}`));
      const cause = budget.reportsCauses ? `: ${result.cause}` : '';
      throw rejectField(
        name,
        `${name} cannot be computed from ${inputs.join(' and ') || 'its expression'}${cause}`,
      );
    }
    throw new ComputationRejected(budget.rejectionOf(`computing ${name}`, { field: name }));
  }

  /** Returns true if the field's value in `data` is the one that its expression gives. */
  follows(data: JsonRecordData, budget: WorkBudget): boolean {
    const value = catchRejection(() => this.compute(data, budget));
    if (!(value instanceof ComputationRejected)) return isJsonEqual(value, data[this.name]);
    if (value.rejection.code === 'TOO_LARGE') throw value;
    return false;
  }

  private toStoredForm(value: unknown): unknown {
    return value === undefined ? undefined : normalizeFieldValue(this.declaration, value);
  }
}

/** The field that is declared first is the one that older applications know. */
export interface ComputedPair {
  readonly older: ComputedField;
  readonly newer: ComputedField;
}

/** Compiles the computed fields of a kind. Throws `ExpressionError`. */
export const computedFieldsOf = memoizeByObject((kind: KindDeclaration) => {
  const all = Object.entries(kind.fields).flatMap(([name, field]) =>
    field.from === undefined ? [] : [new ComputedField(kind, name, field)],
  );
  const pairs: ComputedPair[] = [];
  for (const [at, older] of all.entries()) {
    const newer = all
      .slice(at + 1)
      .find(({ name, inputs }) => older.inputs.includes(name) && inputs.includes(older.name));
    if (newer === undefined) continue;
    [older.partner, newer.partner] = [newer, older];
    pairs.push({ older, newer });
  }
  return { all, pairs, unpaired: all.filter(({ partner }) => partner === null) };
});

/**
 * Throws `ComputationRejected` unless one field of the pair follows from the other. The write that
 * stored the pair paid for only one direction, so each direction has its own budget here. Otherwise
 * that record could neither be imported nor pass the check of a later change.
 */
export function requireAgreement(
  { older, newer }: ComputedPair,
  data: JsonRecordData,
  budget: WorkBudget,
): void {
  const followsOlder = catchRejection(() => newer.follows(data, budget.renewed()));
  if (followsOlder === true || older.follows(data, budget.renewed())) return;
  if (followsOlder !== false) throw followsOlder;
  throw rejectField(
    newer.name,
    `${older.name} and ${newer.name} disagree; change only one of them`,
  );
}
