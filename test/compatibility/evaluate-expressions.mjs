// Evaluates the cases of a golden file with the build, so that any Node.js version can run them.
import { readFileSync } from 'node:fs';

const built = new URL('../../dist/libs/kinds/src/rules/expressions/', import.meta.url);
const { compileExpression } = await import(`${built}expression.js`);
const { WorkBudget } = await import(`${built}work-budget.js`);

const golden = JSON.parse(readFileSync(process.argv[2], 'utf8'));
const cases = golden.cases.map(({ source, field }) => {
  const budget = new WorkBudget();
  const expression = compileExpression(source, golden.fields, field);
  const { cause: _, ...result } = expression.evaluate(golden.record, budget);
  return { source, field, result, cost: budget.spent };
});
console.log(JSON.stringify({ timeZone: Intl.DateTimeFormat().resolvedOptions().timeZone, cases }));
