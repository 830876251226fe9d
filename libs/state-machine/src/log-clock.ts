import type { LogAge, LogTime, Term } from '@metad/foundation';

/** The clock readings, in whole milliseconds, that a leader puts in every entry it proposes. */
export interface ClockReading {
  /** The leader's wall-clock time. */
  readonly time: LogTime;
  /**
   * The leader's monotonic clock. Its origin is arbitrary, so only readings of one term compare.
   */
  readonly monotonic: number;
}

/**
 * The two clocks of a partition, which every replica derives from the log entries.
 *
 * - `time` is the leader's wall-clock time in the latest entry. It does not affect the next entry.
 * - `age` is elapsed time. Within a term, it advances by the difference between the leader's
 *   monotonic readings in consecutive entries. Time between terms is not counted, which can
 *   lengthen a lease but never shortens one.
 */
export class LogClock {
  time = 0 as LogTime;
  age = 0 as LogAge;
  /** The latest term in which an entry carried a clock reading. */
  term = 0 as Term;
  /** The highest monotonic clock reading seen in `term`. */
  monotonic = 0;

  /** Advances the clocks to an entry's reading. Returns true for the first reading of a term. */
  observe(term: Term, { time, monotonic }: ClockReading): boolean {
    this.time = time;
    const isFirst = term !== this.term;
    if (!isFirst) this.age = this.ageAt(monotonic);
    this.monotonic = isFirst ? monotonic : Math.max(this.monotonic, monotonic);
    this.term = term;
    return isFirst;
  }

  /** Returns the partition's age at a later monotonic reading of the same term. */
  ageAt(monotonic: number): LogAge {
    return (this.age + Math.max(0, monotonic - this.monotonic)) as LogAge;
  }
}
