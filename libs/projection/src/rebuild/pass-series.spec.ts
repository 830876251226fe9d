import { describe, expect, it } from '@jest/globals';
import { PassSeries } from './pass-series.js';

/** Returns the sizes of the passes of a job that applies `rate` entries per second, at most 100. */
function passesOf({ distance, rate, writeRate, isThrottled = false, mustSwitch = false }) {
  const series = new PassSeries(mustSwitch);
  const sizes = [];
  for (let applied = distance; sizes.length < 100;) {
    const seconds = applied / rate;
    const arrived = Math.floor(writeRate(sizes.length) * seconds);
    sizes.push(applied);
    if (series.recordPass({ applied, arrived, durationMs: seconds * 1_000, isThrottled })) break;
    applied = arrived;
  }
  return sizes;
}

describe('a series of passes', () => {
  it('ends after a small pass', () => {
    const sizes = passesOf({ distance: 100_000, rate: 1_000, writeRate: () => 100 });
    expect(sizes).toEqual([100_000, 10_000, 1_000]);
  });

  it('ends after three short passes that do not shrink', () => {
    expect(passesOf({ distance: 5_000, rate: 1_000, writeRate: () => 1_000 })).toHaveLength(4);
  });

  it('fails with both rates after three long passes that do not shrink', () => {
    expect(() => passesOf({ distance: 50_000, rate: 1_000, writeRate: () => 1_200 })).toThrow(
      'it applies 1000 entries per second, and the log grows by 1200 per second',
    );
  });

  it('ends an automatic rebuild before the distance grows further', () => {
    const job = { distance: 50_000, rate: 1_000, writeRate: () => 1_200, mustSwitch: true };
    expect(passesOf(job)).toEqual([50_000]);
  });

  it('does not fail while the job recovers from a burst', () => {
    const writeRate = (pass) => (pass === 0 ? 100_000 : 500);
    expect(passesOf({ distance: 2_000, rate: 1_000, writeRate }).at(-1)).toBe(6_250);
  });

  it('continues for as long as the throttle keeps the job behind', () => {
    const writeRate = (pass) => (pass < 50 ? 6 : 0);
    expect(passesOf({ distance: 19, rate: 5, writeRate, isThrottled: true })).toHaveLength(51);
  });
});
