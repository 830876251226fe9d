import { describe, expect, it } from '@jest/globals';
import { TimeSlicer } from './time-slicer.js';

describe('a time slice', () => {
  it.each([
    [0, 1],
    [6, 3],
    [100, 4],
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
});
