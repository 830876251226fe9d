/** A node counts as busy if it applies at least this many log entries per second. */
const busyEntriesPerSecond = 100;

/**
 * Makes background work rest between its passes, for as long as the node stays busy. All times are
 * monotonic milliseconds.
 */
export class BackgroundPacer {
  private restUntil = 0;
  private lastSample = { at: 0, appliedCount: 0 };

  constructor(
    private readonly restMsMax: number,
    /** After a pass of background work, a busy node rests this many times as long as the pass took. */
    private readonly restFactor = 9,
  ) {}

  isResting(now: number, appliedCount: number): boolean {
    return this.remainingRestMs(now, appliedCount) > 0;
  }

  /** `appliedCount` counts the node's applied entries. Its growth between two calls is the load. */
  remainingRestMs(now: number, appliedCount: number): number {
    const entries = appliedCount - this.lastSample.appliedCount;
    if (entries * 1000 < busyEntriesPerSecond * (now - this.lastSample.at)) this.restUntil = 0;
    this.lastSample = { at: now, appliedCount };
    return Math.max(0, this.restUntil - now);
  }

  restAfterPass(startedAt: number, endedAt: number): void {
    this.restUntil = endedAt + Math.min(this.restFactor * (endedAt - startedAt), this.restMsMax);
  }
}
