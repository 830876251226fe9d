import type { Clock } from '@metad/foundation';
import { SharedTimers } from './shared-timers.js';

/** Maximum distance of a node's wall clock from the cluster's time before it counts as skewed. */
export const clockOffsetMsMax = 5_000;

/** The reply to a `node.clock` request. Both times are in milliseconds since 1970. */
export interface ClockReading {
  /** The node's own wall clock, without correction. */
  readonly now: number;
  /** The time on which the nodes agree. Absent if the node does not know it. */
  readonly agreed?: number;
}

/**
 * The clock of a running node. It returns the local wall-clock time while that is close to the time
 * on which the nodes agree, and the agreed time otherwise. A wrong wall clock therefore affects
 * neither deadlines nor timestamps.
 *
 * `ClockSkewMonitor` supplies the agreed time. Between its comparisons the agreed time advances with
 * the monotonic clock, so a jump of the wall clock is corrected from the first reading after it.
 */
export class ClusterClock implements Clock {
  /**
   * The agreed time at which the monotonic clock read 0. It is null until the clocks have been
   * compared, and in a cluster of one node.
   */
  agreedOrigin: number | null = null;

  private readonly timers: SharedTimers;

  constructor(private readonly local: Clock) {
    this.timers = new SharedTimers(local);
  }

  /** True if `now` currently returns the agreed time instead of the local wall-clock time. */
  get isCorrected(): boolean {
    const { agreedOrigin } = this;
    return agreedOrigin !== null && Math.abs(this.localOrigin() - agreedOrigin) > clockOffsetMsMax;
  }

  now(): number {
    const own = this.local.now();
    const agreed = this.agreedNow() ?? own;
    return Math.abs(own - agreed) > clockOffsetMsMax ? agreed : own;
  }

  monotonic(): number {
    return this.local.monotonic();
  }

  after(delayMs: number, callback: () => void): () => void {
    return this.local.after(delayMs, callback);
  }

  at(dueAt: number, callback: () => void): () => void {
    return this.timers.at(dueAt, callback);
  }

  /** Returns the time, by the local wall clock, at which the monotonic clock read 0. */
  localOrigin(): number {
    return this.local.now() - this.local.monotonic();
  }

  reading(): ClockReading {
    const now = this.local.now();
    const agreed = this.agreedNow();
    return agreed === null ? { now } : { now, agreed };
  }

  private agreedNow(): number | null {
    const { agreedOrigin } = this;
    return agreedOrigin === null ? null : Math.floor(agreedOrigin + this.local.monotonic());
  }
}
