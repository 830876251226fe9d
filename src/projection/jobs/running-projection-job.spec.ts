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
