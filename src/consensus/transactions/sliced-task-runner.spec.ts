import { expect, it } from '@jest/globals';
import { SlicedTaskRunner } from './sliced-task-runner.js';

it('runs tasks in order, and lets the event loop turn after each slice', async () => {
  let now = 0;
  const events: unknown[] = [];
  const next = (callback) =>
    void setImmediate(() => {
      events.push('turn');
      callback();
    });
  const slicer = new SlicedTaskRunner({ monotonic: () => now }, { next });
  const results = await Promise.allSettled(
    [90, 4, 5, 6, 50, 1].map((ms) =>
      slicer.run(() => {
        events.push(ms);
        now += ms;
        if (ms === 50) throw new Error('failed');
        return ms;
      }),
    ),
  );
  expect(events).toEqual([90, 'turn', 4, 5, 6, 'turn', 50, 'turn', 1]);
  expect(results.slice(4)).toMatchObject([{ status: 'rejected' }, { value: 1 }]);
});
