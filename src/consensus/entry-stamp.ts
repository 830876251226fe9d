import type { Clock, LogTime } from '@metad/foundation';
import type { EntryStamp } from '@metad/state-machine';

/** What every entry says of the moment at which its leader proposed it: see `LogClock`. */
export const entryStamp = (clock: Clock, level: number): EntryStamp => ({
  time: Math.floor(clock.now()) as LogTime,
  monotonic: Math.floor(clock.monotonic()),
  level,
});
