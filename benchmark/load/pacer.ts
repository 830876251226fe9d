/**
 * Schedules the requests of an open loop at fixed intervals, regardless of earlier replies. A
 * delayed request keeps its scheduled time, so its latency includes the delay. Times are
 * milliseconds on the caller's clock.
 */
export class Pacer {
  private readonly gap: number;
  private taken = 0;

  constructor(
    perSecond: number,
    private readonly from: number,
    private readonly until: number,
  ) {
    this.gap = 1000 / perSecond;
  }

  /** Returns the scheduled time of the next request if it is due at `now`, otherwise null. */
  take(now: number): number | null {
    const due = this.from + this.taken * this.gap;
    if (due > now || due >= this.until) return null;
    this.taken += 1;
    return due;
  }

  /** Number of scheduled requests that `take` has not returned yet. */
  get left(): number {
    return Math.max(0, Math.ceil((this.until - this.from) / this.gap) - this.taken);
  }
}
