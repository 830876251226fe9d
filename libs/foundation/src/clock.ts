/**
 * The source of time and timers. `systemClock` in `@metad/client` uses real time, and the
 * simulation uses virtual time.
 */
export interface Clock {
  /** Returns the wall clock time in milliseconds since the epoch. The value may jump. */
  now(): number;
  /** Returns monotonic time in milliseconds from an arbitrary origin. The value never decreases. */
  monotonic(): number;
  /** Calls `callback` once after `delayMs`; returns a function that cancels it. */
  after(delayMs: number, callback: () => void): () => void;
}

export const delay = (clock: Clock, ms: number): Promise<void> =>
  new Promise((resolve) => void clock.after(ms, resolve));
