import { expect, it } from '@jest/globals';
import { summarize } from './summary.js';

const heading = { name: 'writes', quantity: 'throughput', unit: 'per second' };
/** Returns rounds whose ratios are `length` down to 1, so that a ratio equals its rank. */
const roundsOf = (length: number) =>
  Array.from({ length }, (_, at) => ({ current: 2 * (length - at), baseline: 2 }));

it('gives the median ratio and the median of each build', () => {
  expect(summarize(heading, roundsOf(5))).toBe(
    "writes: 3 times the baseline's throughput (too few rounds for an interval), 6 per second against 2",
  );
});

it.each([
  [6, '1 to 6'],
  [20, '6 to 15'],
  [100, '40 to 61'],
])(
  'bounds the median of %i rounds by the ranks %s, as the exact sign test does',
  (count, ranks) => {
    expect(summarize(heading, roundsOf(count))).toContain(`(95% interval ${ranks})`);
  },
);
