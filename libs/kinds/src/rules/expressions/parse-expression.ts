import { cel, type SyntaxNode } from './cel-library.js';
import { ExpressionError } from './expression-error.js';
import { EXPRESSION_LIMITS } from './expression-limits.js';

const { bracketDepthMax, depthMax, nodesMax } = EXPRESSION_LIMITS;
const TOO_DEEP = `must not nest more than ${bracketDepthMax} brackets or ${depthMax} operations`;
const STRINGS_AND_COMMENTS = /\/\/[^\r\n]*|[rR]('''|"""|'|").*?\1|('''|"""|'|")(?:\\.|[^\\])*?\2/gs;

/** Parses an expression and checks its size. Throws `ExpressionError`. */
export function parseExpression(source: string): SyntaxNode {
  const { parse } = cel();
  checkNesting(source);
  let root: SyntaxNode;
  try {
    root = parse(source).expr;
  } catch (error) {
    // The library's message is not used, because a rejection is stored.
    const { start } =
      (error as { location?: { start: { line: number; column: number } } }).location ?? {};
    const place = start ? ` at ${start.line}:${start.column} of the expression` : '';
    throw new ExpressionError(`has a syntax error${place}`);
  }
  if (countNodes(root) > nodesMax)
    throw new ExpressionError(`must not have more than ${nodesMax} operations and operands`);
  return root;
}

/** The parser recurses for each bracket and each conditional. */
function checkNesting(source: string): void {
  let [depth, conditionals] = [0, 0];
  for (const character of source.replace(STRINGS_AND_COMMENTS, '')) {
    if ('([{'.includes(character)) depth += 1;
    if (')]}'.includes(character)) depth -= 1;
    if (character === '?') conditionals += 1;
    if (depth > bracketDepthMax || conditionals > depthMax) throw new ExpressionError(TOO_DEEP);
  }
}

export function countNodes(node: SyntaxNode | undefined, depth = 1): number {
  if (node === undefined) return 0;
  if (depth > depthMax) throw new ExpressionError(TOO_DEEP);
  return childrenOf(node).reduce((sum, child) => sum + countNodes(child, depth + 1), 1);
}

export function childrenOf({ exprKind: node }: SyntaxNode): (SyntaxNode | undefined)[] {
  switch (node.case) {
    case 'selectExpr':
      return [node.value.operand];
    case 'callExpr':
      return [node.value.target, ...node.value.args];
    case 'listExpr':
      return node.value.elements;
    case 'structExpr':
      return node.value.entries.flatMap(({ keyKind, value }) =>
        keyKind.case === 'mapKey' ? [keyKind.value, value] : [value],
      );
    case 'comprehensionExpr':
      return [node.value.iterRange, node.value.loopStep];
    default:
      return [];
  }
}
