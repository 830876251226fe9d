import { expect, it } from '@jest/globals';
import { RecentSum } from './recent-sum.js';

it('counts an amount for at least half a second and at most a second', () => {
  const sum = new RecentSum();
  for (const now of [1_000, 1_499, 1_500]) sum.add(now, 2);
  expect([1_500, 1_999, 2_000, 2_499, 2_500].map((now) => sum.read(now))).toEqual([6, 6, 2, 2, 0]);
});

it('forgets all amounts after a long silence', () => {
  const sum = new RecentSum();
  sum.add(1_000, 2);
  expect(sum.read(60_000)).toBe(0);
});
