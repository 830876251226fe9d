import { cel } from './cel-library.js';
import type { JsonRecordData } from '@metad/eventsourcing';
import type { FieldDeclaration } from '../../declaration.js';
import type { Fields } from '../field-values.js';
import type { WorkBudget } from './work-budget.js';

/** A JSON value, which may be null, or the cause of a failure. */
export type Evaluation = { readonly value: unknown } | { readonly failure: 'error' | 'work' };

export interface Expression {
  /** The top-level fields of `self` that the expression reads. */
  readonly inputs: readonly string[];
  evaluate(self: JsonRecordData, budget: WorkBudget): Evaluation;
}

/** An expression is invalid. The message continues a sentence that begins with the option's path. */
export class ExpressionError extends Error {}

/** Compiles a CEL expression over a record with `fields`. Throws `ExpressionError`. */
export function compileExpression(
  source: string,
  fields: Fields,
  _result: FieldDeclaration,
): Expression {
  const inputs = [...new Set(source.match(/(?<=self\.)\w+/g))];
  const unknown = inputs.find((name) => !Object.hasOwn(fields, name));
  if (unknown !== undefined) throw new ExpressionError(`reads the unknown field ${unknown}`);
  const { celEnv, isCelError, isCelList, parse, plan } = cel();
  const run = plan(celEnv(), parse(source));
  return {
    inputs,
    evaluate(self) {
      const entries = Object.entries(self).map(
        ([name, value]) =>
          [name, fields[name]?.type === 'integer' ? BigInt(value as number) : value] as const,
      );
      const result = run({ self: new Map(entries) as never });
      if (isCelError(result)) return { failure: 'error' };
      return {
        value: isCelList(result)
          ? [...result]
          : typeof result === 'bigint'
            ? Number(result)
            : result,
      };
    },
  };
}
