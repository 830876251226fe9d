import { describe, expect, it } from '@jest/globals';
import { backoffMs } from './backoff.js';

describe('backoffMs', () => {
  const limits = { baseMs: 100, capMs: 1_000 };

  it('doubles the delay up to the cap', () => {
    const delays = [0, 1, 2, 3, 4, 5_000].map((retries) => backoffMs(limits, retries));
    expect(delays).toEqual([100, 200, 400, 800, 1_000, 1_000]);
  });

  it('keeps a base of zero after any number of retries', () => {
    expect(backoffMs({ baseMs: 0, capMs: 1_000 }, 5_000)).toBe(0);
  });

  it.each([
    { share: 1, fraction: 0, expected: 0 },
    { share: 1, fraction: 0.75, expected: 750 },
    { share: 0.5, fraction: 0, expected: 500 },
    { share: 0.5, fraction: 0.5, expected: 750 },
    { share: 0, fraction: 0.5, expected: 1_000 },
  ])(
    'shortens the capped delay to $expected with the share $share and the fraction $fraction',
    ({ share, fraction, expected }) => {
      expect(backoffMs(limits, 9, { share, random: { fraction: () => fraction } })).toBe(expected);
    },
  );
});
