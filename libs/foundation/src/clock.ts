/**
 * The source of time and timers. `systemClock` in `libs/wire` uses real time, and the
 * simulation uses virtual time.
 */
export interface Clock {
  /** Returns the wall clock time in milliseconds since the epoch. The value may jump. */
  now(): number;
  /** Returns monotonic time in milliseconds from an arbitrary origin. The value never decreases. */
  monotonic(): number;
  /** Calls `callback` once after `delayMs`; returns a function that cancels it. */
  after(delayMs: number, callback: () => void): () => void;
  /**
   * Calls `callback` once at the monotonic time `dueAt`, from one timer for all callbacks with that
   * time. If a clock has this method, periodic work is aligned so that it shares timers.
   */
  at?(dueAt: number, callback: () => void): () => void;
}

/**
 * Periodic work runs at multiples of `alignmentMs` if the clock can share timers. Waking up costs an idle
 * process more CPU time than the work itself.
 */
const alignmentMs = 100;

/** Returns the time, at most 50 ms from `dueAt`, at which work with the given period should run. */
export const alignedTime = (clock: Clock, dueAt: number, periodMs: number): number =>
  clock.at === undefined || periodMs < alignmentMs
    ? dueAt
    : Math.round(dueAt / alignmentMs) * alignmentMs;

export const delay = (clock: Clock, ms: number): Promise<void> =>
  new Promise((resolve) => void clock.after(ms, resolve));
