import type { Clock } from '@metad/foundation';

export interface ClientClock extends Clock {
  /** Called when the client starts work that renews leases. Only `MemoryMetad` implements it. */
  onLeaseUse?(): void;
}

/** The real clock, based on `Date.now`, `performance.now` and `setTimeout`. */
export const systemClock: Clock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  after: (delayMs, callback) => {
    const timer = setTimeout(callback, delayMs);
    return () => clearTimeout(timer);
  },
};
