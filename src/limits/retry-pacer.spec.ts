import { expect, it } from '@jest/globals';
import { RetryPacer } from './retry-pacer.js';

/** Simulates callers that obey the delay, beside 1,000 completions per second. */
function refuse(callers: number) {
  let now = 0;
  const pacer = new RetryPacer({ monotonic: () => now });
  const returnsAt = new Array(callers).fill(0);
  let refusalsAtEnd = 0;
  for (; now < 30_000; now += 10) {
    for (let nth = 0; nth < 10; nth += 1) pacer.countCompletion();
    for (let caller = 0; caller < callers; caller += 1) {
      if (returnsAt[caller] > now) continue;
      returnsAt[caller] = now + pacer.countRefusal();
      if (now >= 20_000) refusalsAtEnd += 1;
    }
  }
  const delayAfter = (ms: number) => {
    now += ms;
    return pacer.countRefusal();
  };
  return { perSecond: refusalsAtEnd / 10, delayAfter };
}

it('keeps the shortest delay while few callers are refused', () => {
  expect(refuse(100).delayAfter(0)).toBe(250);
});

it('lengthens the delay until there are half as many refusals as completions', () => {
  const { perSecond } = refuse(2_000);
  expect(perSecond).toBeGreaterThan(400);
  expect(perSecond).toBeLessThan(700);
});

it('bounds the delay, and forgets it when the refusals have ended', () => {
  const { delayAfter } = refuse(10_000);
  expect(Math.max(...Array.from({ length: 100 }, () => delayAfter(0)))).toBeLessThan(15_000);
  expect(delayAfter(120_000)).toBeLessThan(5_000);
  expect(delayAfter(120_000)).toBe(250);
});
