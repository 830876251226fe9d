import { expect, it } from '@jest/globals';
import { ManualClock } from '../../../client/src/testing/index.js';
import { ProjectionJobThrottle, RunCancelled } from './job-throttle.js';
import { Lockstep, stalledMsMax } from './lockstep.js';

function setUp() {
  const clock = new ManualClock();
  const lockstep = new Lockstep(clock);
  const jobs = {
    a: new ProjectionJobThrottle(clock, null),
    b: new ProjectionJobThrottle(clock, null),
  };
  for (const job of Object.values(jobs)) lockstep.join(job);
  lockstep.start();
  const steps: string[] = [];
  const walk = async (name, ...indexes) => {
    for (const index of indexes) {
      const run = async (names) => steps.push(`${index} ${names.toSorted().join('')}`);
      await lockstep.request(jobs[name], { position: [1, index], input: name, run });
    }
  };
  const wait = async (ms) => {
    await new Promise(setImmediate);
    await clock.advance(ms);
  };
  return { jobs, steps, walk, wait };
}

it('lets a job that is behind catch up, and then runs each step once', async () => {
  const { steps, walk } = setUp();
  await Promise.all([walk('a', 2, 3), walk('b', 1, 2, 3)]);
  expect(steps).toEqual(['1 b', '2 ab', '3 ab']);
});

it('stops waiting for a stalled job', async () => {
  const { steps, walk, wait } = setUp();
  const walking = walk('a', 1, 2);
  await wait(stalledMsMax);
  expect(steps).toEqual([]);
  await wait(100);
  await walking;
  expect(steps).toEqual(['1 a', '2 a']);
});

it('does not wait for a paused job', async () => {
  const { jobs, steps, walk } = setUp();
  jobs.b.pause();
  await walk('a', 1);
  expect(steps).toEqual(['1 a']);
});

it('ends the wait of a cancelled job', async () => {
  const { jobs, walk, wait } = setUp();
  const walking = walk('a', 1).catch((error) => error);
  await wait(100);
  jobs.a.end(new RunCancelled());
  await wait(100);
  expect(await walking).toBeInstanceOf(RunCancelled);
});
