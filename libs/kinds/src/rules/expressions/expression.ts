import type { JsonRecordData } from '@metad/eventsourcing';
import type { FieldDeclaration } from '../../declaration.js';
import type { Fields } from '../field-values.js';
import { causeOf } from './evaluation-error.js';
import { ExpressionChecker } from './expression-checker.js';
import { ExpressionError } from './expression-error.js';
import { meteredInput, planMetered } from './metering.js';
import { parseExpression } from './parse-expression.js';
import { typeOfField, withOnlyMembers, type ValueType } from './value-types.js';
import { sampleValue, toJsonValue } from './values.js';
import { WorkBudget } from './work-budget.js';

/** A JSON value, which may be null, or the cause of a failure. */
export type Evaluation =
  | { readonly value: unknown }
  | { readonly failure: 'error'; readonly cause: string }
  | { readonly failure: 'work' };

export interface Expression {
  /** The top-level fields of `self` that the expression reads. */
  readonly inputs: readonly string[];
  evaluate(self: JsonRecordData, budget: WorkBudget): Evaluation;
}

/** Compiles a CEL expression over a record with `fields`. Throws `ExpressionError`. */
export function compileExpression(
  source: string,
  fields: Fields,
  result: FieldDeclaration,
): Expression {
  const root = parseExpression(source);
  const resultType = typeOfField(result);
  const recordType = typeOfField({ type: 'object', fields });
  const checker = new ExpressionChecker(recordType);
  checker.check(root, resultType);
  const inputs = [...checker.inputs];
  const selfType = withOnlyMembers(recordType, inputs);
  const run = planMetered(root, checker.patterns);

  const evaluate = (data: JsonRecordData, budget: WorkBudget): Evaluation => {
    try {
      const self = meteredInput(data, selfType, budget);
      return { value: toJsonValue(run({ self, oldSelf: null }, budget), resultType) };
    } catch (error) {
      if (budget.exceededMax !== null) return { failure: 'work' };
      return { failure: 'error', cause: causeOf(error) };
    }
  };

  const trial = new WorkBudget();
  evaluate(sampleValue(selfType) as JsonRecordData, trial);
  if (trial.exceededMax !== null) {
    throw new ExpressionError(
      `is too costly: even a very small record takes more than ${trial.exceededMax} units of work`,
    );
  }
  const signature = JSON.stringify([source, shapeOf(selfType), shapeOf(resultType)]);
  return { inputs, evaluate: withLastResult(evaluate, signature, inputs) };
}

/** Returns the parts of a type on which an evaluation depends, in a form that JSON can represent. */
const shapeOf = ({ name, item, members }: ValueType): unknown[] => [
  name,
  item && shapeOf(item),
  members && [...members].map(([member, type]) => [member, shapeOf(type)]),
];

interface RememberedEvaluation {
  readonly signature: string;
  readonly values: readonly unknown[];
  readonly units: number;
  readonly result: Evaluation;
}

let last: RememberedEvaluation | null = null;

const isScalar = (value: unknown): boolean => typeof value !== 'object' || value === null;

/**
 * While a kind changes, a write computes a field under one declaration and checks it under the other,
 * so equal expressions get the same inputs twice in a row. The repetition is charged like the first
 * evaluation, because the amount of work is a replicated rule.
 */
function withLastResult(
  evaluate: Expression['evaluate'],
  signature: string,
  inputs: readonly string[],
): Expression['evaluate'] {
  return (data, budget) => {
    const values = inputs.map((name) => data[name]);
    if (
      last?.signature === signature &&
      last.values.every((value, at) => value === values[at]) &&
      budget.covers(last.units)
    ) {
      budget.charge(last.units);
      return last.result;
    }
    const { spent } = budget;
    const result = evaluate(data, budget);
    if ('value' in result && isScalar(result.value) && values.every(isScalar))
      last = { signature, values, units: budget.spent - spent, result };
    return result;
  };
}
