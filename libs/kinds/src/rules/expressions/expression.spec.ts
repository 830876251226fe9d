import { describe, expect, it } from '@jest/globals';
import { compileExpression } from './expression.js';
import { WorkBudget } from './work-budget.js';

const compile = (source, type = 'integer', result = type) =>
  compileExpression(source, { n: { type } }, { type: result });

function evaluate(expression, data, budget = new WorkBudget()) {
  return { ...expression.evaluate(data, budget), spent: budget.spent };
}

describe('an evaluation that repeats the previous one', () => {
  it('has the same result and costs the same work', () => {
    const [first, second] = [compile('self.n * 2'), compile('self.n * 2')];
    const original = evaluate(first, { n: 21 });
    expect(original).toEqual({ value: 42, spent: expect.any(Number) });
    expect(original.spent).toBeGreaterThan(0);
    expect(evaluate(second, { n: 21 })).toEqual(original);
    expect(evaluate(second, { n: 1 }).value).toBe(2);
  });

  it('fails like a first evaluation if the budget does not cover it', () => {
    const double = compile('self.n * 2');
    const tight = () => new WorkBudget({ recordWorkMax: 1, entryWorkMax: 1 });
    const original = evaluate(double, { n: 21 }, tight());
    evaluate(double, { n: 21 });
    expect(evaluate(double, { n: 21 }, tight())).toEqual({ ...original, failure: 'work' });
  });

  it('is not one that has another source or other types', () => {
    const [ofInteger, ofTime, ofText] = [
      compile('self.n + 1'),
      compile('string(self.n)', 'time', 'text'),
      compile('string(self.n)', 'text'),
    ];
    const double = compile('self.n * 2');
    expect([ofInteger, double].map((one) => evaluate(one, { n: 5 }).value)).toEqual([6, 10]);
    const n = '2027-01-01T01:00:00+01:00';
    expect([ofTime, ofText].map((one) => evaluate(one, { n }).value)).toEqual([
      expect.stringMatching(/^2027-01-01T00:00:00/),
      n,
    ]);
  });
});
