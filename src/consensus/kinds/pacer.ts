import { delay, type Clock } from '@metad/foundation';

/** The time for which background work runs before it pauses. */
const workMs = 10;
const pauseMsMax = 1_000;

/**
 * Paces a loop of background work. The pauses grow with the time that the work takes, so a busy
 * cluster slows the work down.
 */
export class Pacer {
  private workingSince: number;

  constructor(
    private readonly clock: Clock,
    /** The length of a pause, as a multiple of the time that the work before it took. */
    private readonly pauseFactor: number,
  ) {
    this.workingSince = clock.monotonic();
  }

  /** Call it before each slice of work. */
  async pauseIfDue(): Promise<void> {
    const workedMs = this.clock.monotonic() - this.workingSince;
    if (workedMs < workMs) return;
    await delay(this.clock, Math.min(workedMs * this.pauseFactor, pauseMsMax));
    this.workingSince = this.clock.monotonic();
  }
}
