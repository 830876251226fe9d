/** The weight of the latest attempt in the moving average. */
const latestWeight = 1 / 16;

/**
 * Estimates how long the next attempt in a send window will take.
 *
 * A stall of the node or the broker delays all attempts that are in flight, but not the later ones. An
 * overload also delays the later ones. An attempt therefore counts as slow only if the last one that
 * ended before it was sent was slow too, so that one stall does not raise the estimate.
 */
export class AttemptDurations {
  usualMs = 0;
  /** The duration of the attempt that was recorded last. */
  latestMs = 0;

  /** `precedingMs` is the value that `latestMs` had when the attempt was sent. */
  record(tookMs: number, precedingMs: number): void {
    this.latestMs = tookMs;
    this.usualMs += (Math.min(tookMs, precedingMs) - this.usualMs) * latestWeight;
  }
}
