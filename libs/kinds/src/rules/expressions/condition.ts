import { ExpressionChecker, type TargetVariable } from './expression-checker.js';
import { planMetered, type MeteredExpression } from './metering.js';
import { parseExpression } from './parse-expression.js';
import type { ValueType } from './value-types.js';

export interface Condition {
  /** The members that the expression reads, if `self` is a record or an object. */
  readonly inputs: readonly string[];
  readonly targetInputs: readonly string[];
  readonly readsOldSelf: boolean;
  /** Size of the compiled patterns, in RE2 instructions. */
  readonly patternSize: number;
  readonly run: MeteredExpression;
}

/** Compiles a Boolean CEL expression over `self`, `oldSelf` and any `target`. Throws `ExpressionError`. */
export function compileCondition(
  source: string,
  self: ValueType,
  target?: TargetVariable,
): Condition {
  const root = parseExpression(source);
  const checker = new ExpressionChecker(self, target);
  checker.checkCondition(root);
  const { inputs, targetInputs, readsOldSelf, patterns, patternSize } = checker;
  return {
    inputs: [...inputs],
    targetInputs: [...targetInputs],
    readsOldSelf,
    patternSize,
    run: planMetered(root, patterns),
  };
}
