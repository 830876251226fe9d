import { describe, expect, it } from '@jest/globals';
import { GrowthRate } from './growth-rate.js';
import { TrimLag } from './trim-lag.js';

const minuteMs = 60_000;

describe('GrowthRate', () => {
  it('is unknown until the samples span ten minutes', () => {
    const rate = new GrowthRate();
    rate.add(0, 0);
    rate.add(9 * minuteMs, 9);
    expect(rate.bytesPerDay()).toBeNull();
    rate.add(10 * minuteMs, 10);
    expect(rate.bytesPerDay()).toBe(1_440);
  });

  it('ignores growth that ended more than a day ago', () => {
    const rate = new GrowthRate();
    for (let minute = 0; minute <= 1_600; minute += 1) {
      rate.add(minute * minuteMs, Math.min(minute, 100));
    }
    expect(rate.bytesPerDay()).toBe(0);
  });
});

describe('TrimLag', () => {
  const progress = (horizon: number, removedThrough: number) => [
    { partition: 1, horizon, removedThrough },
    { partition: 2, horizon: 0, removedThrough: 0 },
  ];

  it('grows while a store is stuck, even if the horizon keeps moving', () => {
    const lag = new TrimLag();
    expect(lag.observe(100, progress(10, 0))).toBe(0);
    expect(lag.observe(200, progress(20, 0))).toBe(100);
    expect(lag.observe(300, progress(30, 5))).toBe(200);
    expect(lag.observe(400, progress(30, 30))).toBe(0);
  });

  it('does not grow while a store follows one step behind the horizon', () => {
    const lag = new TrimLag();
    for (let step = 1; step < 5; step += 1) {
      expect(lag.observe(step * 100, progress(step * 10, step * 10 - 10))).toBe(0);
    }
  });
});
