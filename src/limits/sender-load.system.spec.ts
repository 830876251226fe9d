import { expect, it } from '@jest/globals';
import { ResourceLoad } from './resource-load.js';

/** Simulates callers that obey the delay, beside 1,000 completions per second by default. */
function refuse(callers: number, seconds = 60, completionsPerStep = 10) {
  let now = 0;
  const resource = new ResourceLoad('commands', { monotonic: () => now });
  const delayOf = (sender) => resource.of(sender).refuseBacklog(sender).details.retryAfterMs;
  const returnsAt = new Array(callers).fill(0);
  const refusalsBySecond = new Array(seconds).fill(0);
  for (; now < seconds * 1_000; now += 10) {
    for (let nth = 0; nth < completionsPerStep; nth += 1) resource.of('a').countCompletion();
    for (let caller = 0; caller < callers; caller += 1) {
      if (returnsAt[caller] > now) continue;
      returnsAt[caller] = now + delayOf('a');
      refusalsBySecond[Math.floor(now / 1_000)] += 1;
    }
  }
  const delayAfter = (ms: number) => {
    now += ms;
    return delayOf('a');
  };
  const perSecond = refusalsBySecond.slice(40).reduce((sum, count) => sum + count, 0) / 20;
  return { perSecond, refusalsBySecond, delayAfter, delayOf, resource };
}

it('keeps the shortest delay while few callers are refused', () => {
  expect(refuse(50).delayAfter(0)).toBeLessThan(260);
});

it('lets a burst return within the time that its work takes', () => {
  expect(refuse(5_000, 4).delayAfter(0)).toBeLessThan(5_000);
});

it('lets a burst of costly requests return little faster than they complete', () => {
  expect(refuse(500, 5, 3).refusalsBySecond[4]).toBeLessThan(400);
});

it('lets fewer callers return than requests complete, once the refusals last', () => {
  const { perSecond } = refuse(2_000);
  expect(perSecond).toBeGreaterThan(250);
  expect(perSecond).toBeLessThan(350);
});

it('bounds the delay, and forgets it when the refusals have ended', () => {
  const { delayAfter } = refuse(20_000, 8);
  const delays = Array.from({ length: 200 }, () => delayAfter(0));
  expect(Math.max(...delays)).toBeLessThan(35_000);
  expect(Math.min(...delays)).toBeLessThan(10_000);
  expect(delayAfter(30_000)).toBe(250);
});

it("keeps a sender's schedule to itself, also while idle senders are forgotten", () => {
  const { resource, delayOf, delayAfter } = refuse(20_000, 1);
  const idle = resource.of('idle');
  delayAfter(2_000);
  for (let nth = 0; nth < 2_000; nth += 1) expect(delayOf(`sender-${nth}`)).toBe(250);
  expect(resource.of('idle')).not.toBe(idle);
  expect(delayOf('a')).toBeGreaterThan(5_000);
});
