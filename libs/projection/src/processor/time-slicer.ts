import type { Clock } from '@metad/foundation';

/** A command needs several turns of the event loop, and waits for one slice in each. */
const defaultSliceMsMin = 1;
const sliceMsMax = 4;

/**
 * Splits long work into time slices and yields the event loop between them, so that Raft is not
 * delayed. The caller checks `isOver` between small steps and awaits `next` when it is true.
 *
 * A slice lasts half as long as the other work of the previous turn. Slices are therefore short on a
 * quiet node, while on a saturated node a job keeps enough time to catch up with the log.
 */
export class TimeSlicer {
  private endsAt: number;

  constructor(
    private readonly clock: Pick<Clock, 'monotonic'>,
    private readonly sliceMsMin = defaultSliceMsMin,
  ) {
    this.endsAt = clock.monotonic() + sliceMsMin;
  }

  get isOver(): boolean {
    return this.clock.monotonic() > this.endsAt;
  }

  /** Yields to the event loop and then starts the next time slice. */
  async next(): Promise<void> {
    const yieldedAt = this.clock.monotonic();
    await new Promise(setImmediate);
    const now = this.clock.monotonic();
    this.endsAt = now + Math.max(this.sliceMsMin, Math.min((now - yieldedAt) / 2, sliceMsMax));
  }
}
