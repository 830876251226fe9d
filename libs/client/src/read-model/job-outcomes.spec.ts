import { expect, it } from '@jest/globals';
import { countDifferences, keepLatestOutcomes } from './job-outcomes.js';

it('remembers differing rows through any number of jobs that compare nothing, until a rebuild', () => {
  let outcomes = [{ type: 'verify', report: { differingRows: 3 } }];
  for (let round = 0; round < 20; round += 1) {
    const result = round % 2 === 0 ? { error: 'cancelled' } : { report: { differingRows: null } };
    outcomes = keepLatestOutcomes([...outcomes, { type: 'verify', ...result }], 8);
  }
  expect([countDifferences(outcomes), outcomes.length]).toEqual([3, 9]);
  outcomes = keepLatestOutcomes(
    [...outcomes, { type: 'rebuild', report: { differingRows: 3 } }],
    8,
  );
  expect([countDifferences(outcomes), outcomes.length]).toEqual([0, 8]);
});
