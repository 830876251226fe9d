import type { Clock } from '@metad/foundation';

/** A clock that always reads 0. `after` ignores the delay and runs its callback in a microtask. */
export const stillClock: Clock = {
  now: () => 0,
  monotonic: () => 0,
  after: (_delayMs, callback) => {
    queueMicrotask(callback);
    return () => undefined;
  },
};
