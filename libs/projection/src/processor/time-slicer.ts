import type { Clock } from '@metad/foundation';

/** A command needs several turns of the event loop, and waits for one slice in each. */
const defaultSliceMsMin = 1;
const sliceMsMax = 10;

/** The time of all slices of this process, so that two jobs do not lengthen each other's slices. */
let slicedMs = 0;

/**
 * Splits long work into time slices and yields the event loop between them, so that Raft is not
 * delayed. The caller checks `isOver` between small steps and awaits `next` when it is true.
 *
 * A slice lasts as long as the other work of the previous turn. Slices are therefore short on a quiet
 * node, while on a saturated node a job gets half of the time, and can catch up with the log.
 */
export class TimeSlicer {
  private began: number;
  private sliceMs: number;

  constructor(
    private readonly clock: Pick<Clock, 'monotonic'>,
    private readonly sliceMsMin = defaultSliceMsMin,
  ) {
    this.began = clock.monotonic();
    this.sliceMs = sliceMsMin;
  }

  get isOver(): boolean {
    return this.clock.monotonic() - this.began > this.sliceMs;
  }

  /** Yields to the event loop and then starts the next time slice. */
  async next(): Promise<void> {
    const yieldedAt = this.clock.monotonic();
    // The caller may have waited for I/O within its slice, which is not work.
    slicedMs += Math.min(yieldedAt - this.began, 2 * this.sliceMs);
    const slicedBefore = slicedMs;
    await new Promise(setImmediate);
    this.began = this.clock.monotonic();
    const otherMs = this.began - yieldedAt - (slicedMs - slicedBefore);
    this.sliceMs = Math.max(this.sliceMsMin, Math.min(otherMs, sliceMsMax));
  }
}
