/**
 * Yields to the event loop: `next` runs a callback in a later turn, after the input that has
 * already arrived. The simulation implements this interface to control the order of turns.
 */
export interface EventLoopScheduler {
  next(callback: () => void): void;
}

/** Schedules callbacks with `setImmediate`, so that they run right after pending I/O. */
export const setImmediateScheduler: EventLoopScheduler = {
  next: (callback) => {
    setImmediate(callback);
  },
};
