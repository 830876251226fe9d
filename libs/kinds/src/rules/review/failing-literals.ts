// Finds the parts of an expression that fail for every record, such as `duration('1w')`.
import type { SyntaxNode } from '../expressions/cel-library.js';
import { causeOf, errorOfCall } from '../expressions/evaluation-error.js';
import { ExpressionChecker } from '../expressions/expression-checker.js';
import { planMetered } from '../expressions/metering.js';
import { childrenOf } from '../expressions/parse-expression.js';
import { DYN } from '../expressions/value-types.js';
import type { WorkBudget } from '../expressions/work-budget.js';

const operandsOf = (node: SyntaxNode): SyntaxNode[] =>
  childrenOf(node).filter((one) => one !== undefined);

const readsNoVariable = (node: SyntaxNode): boolean =>
  node.exprKind.case !== 'identExpr' && operandsOf(node).every(readsNoVariable);

/** Returns the cause for which a part of a valid expression always fails, or null. */
export function findCertainFailure(node: SyntaxNode, budget: WorkBudget): string | null {
  if (node.exprKind.case === 'constExpr') return null;
  if (readsNoVariable(node)) return evaluate(node, budget);
  if (node.exprKind.case === 'callExpr') {
    const { function: name, args } = node.exprKind.value;
    const divisor = args[1]?.exprKind;
    const isZero = divisor?.case === 'constExpr' && divisor.value.constantKind.value === 0n;
    if (isZero && (name === '_/_' || name === '_%_')) return errorOfCall(name, [1n, 0n]).message;
  }
  for (const operand of operandsOf(node)) {
    const cause = findCertainFailure(operand, budget);
    if (cause !== null) return cause;
  }
  return null;
}

function evaluate(node: SyntaxNode, budget: WorkBudget): string | null {
  const checker = new ExpressionChecker(DYN);
  checker.check(node, DYN);
  const run = planMetered(structuredClone(node), checker.patterns);
  try {
    run({ self: null, oldSelf: null }, budget);
    return null;
  } catch (error) {
    return budget.exceededMax === null ? causeOf(error) : null;
  }
}
