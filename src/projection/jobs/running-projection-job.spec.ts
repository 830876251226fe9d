import { expect, it } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { RunningProjectionJob } from './running-projection-job.js';

it('reports a completed rebuild as fully done while the log keeps growing', () => {
  let total = 954;
  const rebuild = { progress: () => ({ done: 954, total: (total += 1), reason: null }) };
  const run = new RunningProjectionJob(
    { state: 'running' } as never,
    {} as never,
    rebuild as never,
    new ManualClock(),
  );
  run.complete();
  run.measure();
  expect(run.job).toMatchObject({ done: 954, total: 954, remainingMs: 0 });
});

/** Returns a job with a throttle of 5 that began 1,000 entries behind and has run for 20 seconds. */
async function measured(rate, writeRate, isCatchingUp = true) {
  const clock = new ManualClock();
  const progress = { done: 0, total: 1_000, reason: null, isCatchingUp };
  const job = { state: 'running', options: { throttle: 5 } };
  const rebuild = { progress: () => progress };
  const run = new RunningProjectionJob(job as never, {} as never, rebuild as never, clock);
  for (let second = 0; second < 20; second += 1) {
    await clock.advance(1_000);
    progress.done += rate;
    progress.total += writeRate;
    run.measure();
  }
  return run.job;
}

it('expects the time in which the difference of the two rates covers the distance', async () => {
  expect(await measured(30, 10)).toMatchObject({ rate: 30, remainingMs: 30_000, reason: null });
});

it('gives both rates and no time while the job does not gain on the log', async () => {
  expect(await measured(5, 12)).toMatchObject({
    remainingMs: null,
    reason:
      'the job is not catching up at its throttle of 5 changes per second: it applies 5 entries per second, and the log grows by 12 per second',
  });
});

it('does not compare the rates while the job creates indexes or verifies', async () => {
  expect(await measured(0, 12, false)).toMatchObject({ reason: null });
});
