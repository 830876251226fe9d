import { describe, expect, it, jest } from '@jest/globals';
import { ManualClock } from '@metad/client/testing';
import { PeriodicTask } from '@metad/foundation';
import { ClusterClock } from './cluster-clock.js';

describe('the timers of a node', () => {
  it('run periodic tasks that started at different times from one timer', async () => {
    const local = new ManualClock();
    const clock = new ClusterClock(local);
    const runs: number[] = [];
    for (const periodMs of [100, 100, 200]) {
      new PeriodicTask(clock, periodMs, () => void runs.push(periodMs)).start();
      await local.advance(13);
    }
    await local.advance(1_000);
    runs.length = 0;
    const after = jest.spyOn(local, 'after');
    await local.advance(1_000);
    expect(runs).toHaveLength(25);
    expect(after).toHaveBeenCalledTimes(10);
  });

  it('cancel one callback without affecting the others of the same time', async () => {
    const local = new ManualClock();
    const clock = new ClusterClock(local);
    const dueAt = local.monotonic() + 100;
    const called: string[] = [];
    clock.at(dueAt, () => called.push('cancelled alone'))();
    const cancel = clock.at(dueAt, () => called.push('cancelled'));
    clock.at(dueAt, () => called.push('kept'));
    cancel();
    await local.advance(100);
    expect(called).toEqual(['kept']);
  });
});
