import { describe, expect, it } from '@jest/globals';
import { TimeSlicer } from './time-slicer.js';

describe('a time slice', () => {
  it.each([
    [0, 1],
    [6, 6],
    [100, 10],
  ])('after %d ms of other work lasts %d ms', async (otherMs, sliceMs) => {
    let now = 0;
    const slices = new TimeSlicer({ monotonic: () => now });
    setImmediate(() => (now += otherMs));
    await slices.next();
    now += sliceMs;
    expect(slices.isOver).toBe(false);
    now += 0.1;
    expect(slices.isOver).toBe(true);
  });

  it('is not lengthened by the slices of another job', async () => {
    let now = 0;
    const work = async (): Promise<number> => {
      const slices = new TimeSlicer({ monotonic: () => now });
      let steps = 0;
      for (let turn = 0; turn < 10; turn += 1) {
        for (steps = 0; !slices.isOver; steps += 1) now += 0.25;
        await slices.next();
      }
      return steps;
    };
    expect(await Promise.all([work(), work(), work()])).toEqual([5, 5, 5]);
  });
});
