import type { JsonRecordData } from '@metad/eventsourcing';
import type { FieldDeclaration } from '../../declaration.js';
import type { Fields } from '../field-values.js';
import { ExpressionChecker } from './expression-checker.js';
import { ExpressionError } from './expression-error.js';
import { planMetered } from './metering.js';
import { parseExpression } from './parse-expression.js';
import { typeOfField } from './value-types.js';
import { sampleValue, toCelValue, toJsonValue } from './values.js';
import { WorkBudget } from './work-budget.js';

/** A JSON value, which may be null, or the cause of a failure. */
export type Evaluation = { readonly value: unknown } | { readonly failure: 'error' | 'work' };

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
  const checker = new ExpressionChecker((name) =>
    Object.hasOwn(fields, name) ? typeOfField(fields[name] as FieldDeclaration) : undefined,
  );
  checker.check(root, resultType);
  const selfType = { name: 'map', members: checker.inputs };
  const run = planMetered(root, checker.patterns);

  const evaluate = (self: JsonRecordData, budget: WorkBudget): Evaluation => {
    // A loop can absorb thousands of errors, whose stack traces would take most of its time.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    try {
      return { value: toJsonValue(run(toCelValue(self, selfType), budget), resultType) };
    } catch {
      return { failure: budget.exceededMax === null ? 'error' : 'work' };
    } finally {
      Error.stackTraceLimit = stackTraceLimit;
    }
  };

  const trial = new WorkBudget();
  evaluate(sampleValue(selfType) as JsonRecordData, trial);
  if (trial.exceededMax !== null) {
    throw new ExpressionError(
      `is too costly: even a very small record takes more than ${trial.exceededMax} units of work`,
    );
  }
  return { inputs: [...checker.inputs.keys()], evaluate };
}
