import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from '@jest/globals';
import { compileExpression } from './expression.js';
import { WorkBudget } from './work-budget.js';

const page = readFileSync(
  join(import.meta.dirname, '../../../../../docs/reference/expressions.md'),
  'utf8',
);
const [, section = ''] = /## Differences from CEL and Kubernetes\n(.*?)\n## /s.exec(page) ?? [];
const rows = [...section.matchAll(/^\|[^|]+\| `(.+?)` +\| (?:`(.+?)`|An error) +\|/gm)];

it('finds every example of a difference from CEL and Kubernetes', () => {
  expect(rows).toHaveLength(section.match(/^\|/gm).length - 2);
});

it.each(rows.map(([, source, result]) => [source, result]))(
  'evaluates %s as the reference says',
  (source, result) => {
    const evaluation = compileExpression(source, {}, { type: 'json' }).evaluate(
      {},
      new WorkBudget(),
    );
    expect(evaluation).toEqual(
      result === undefined
        ? { failure: 'error', cause: expect.any(String) }
        : { value: JSON.parse(result) },
    );
  },
);
