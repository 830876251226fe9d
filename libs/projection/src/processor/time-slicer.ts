import type { Clock } from '@metad/foundation';

/**
 * How long work may run before it yields the event loop. A command needs several turns of the loop,
 * and waits for one slice in each.
 */
const defaultSliceMs = 1;

/**
 * Splits long work into time slices and yields the event loop between them, so that Raft is not
 * delayed. The caller checks `isOver` between small steps and awaits `next` when it is true.
 */
export class TimeSlicer {
  private began: number;

  constructor(
    private readonly clock: Pick<Clock, 'monotonic'>,
    private readonly sliceMs = defaultSliceMs,
  ) {
    this.began = clock.monotonic();
  }

  get isOver(): boolean {
    return this.clock.monotonic() - this.began > this.sliceMs;
  }

  /** Yields to the event loop and then starts the next time slice. */
  async next(): Promise<void> {
    await new Promise(setImmediate);
    this.began = this.clock.monotonic();
  }
}
