import { describe, expect, it } from '@jest/globals';
import type { Clock } from '@metad/foundation';
import { ManualClock } from '../../../client/src/testing/index.js';
import { ProjectionJobThrottle, RateBudget } from './job-throttle.js';

describe('ProjectionJobThrottle', () => {
  it('limits the sum of the jobs that share a budget', async () => {
    const clock = new ManualClock();
    const budget = new RateBudget(() => 2);
    const jobs = [1, 2].map(() => new ProjectionJobThrottle(clock, 100, budget));
    for (const job of jobs) job.spend(job.batchRowsMax);
    let continued = 0;
    const turns = jobs.map((job) => job.turn().then(() => (continued += 1)));
    await clock.advance(999);
    expect([budget.spentRows, continued]).toEqual([100, 0]);
    await clock.advance(1);
    expect(await Promise.all(turns)).toEqual([1, 2]);
  });

  it('wakes every waiting task when a paused job resumes', async () => {
    const throttle = new ProjectionJobThrottle({ monotonic: () => 0 } as Clock, null);
    throttle.pause();
    let continued = 0;
    const turns = [1, 2].map(() => throttle.turn().then(() => (continued += 1)));
    await new Promise(setImmediate);
    expect(continued).toBe(0);
    throttle.resume();
    expect(await Promise.all(turns)).toEqual([1, 2]);
  });
});
