import type { Clock, LogTime } from '@metad/foundation';
import type { LogEntryHeaderFields } from '@metad/state-machine';

/**
 * Returns the wall time, monotonic time and feature level that a leader stores in each entry that
 * it proposes. See `LogClock`.
 */
export const createLogEntryHeaderFields = (
  clock: Clock,
  level: number,
  isGathered = false,
): LogEntryHeaderFields => ({
  time: Math.floor(clock.now()) as LogTime,
  monotonic: Math.floor(clock.monotonic()),
  level,
  isGathered,
});
