import type { LogAge, LogTime, Term } from '@metad/foundation';

/** What a leader reads from its clocks for every entry that it proposes, in whole milliseconds. */
export interface ClockReading {
  /** Its wall clock. */
  readonly time: LogTime;
  /** Its monotonic clock, from an origin of its own: only readings of one term are compared. */
  readonly monotonic: number;
}

/**
 * The two times of a partition, as every replica derives them from the entries. `time` is what the
 * newest entry's leader took the wall clock to be: nothing is kept of it for the next entry. `age`
 * is real time: within a term, which one process leads, it rises by what that process's monotonic
 * clock measured between two entries. What passes between two terms is not measured; that makes
 * leases longer, never shorter.
 */
export class LogClock {
  time = 0 as LogTime;
  age = 0 as LogAge;
  /** The newest term that has measured time. */
  term = 0 as Term;
  /** The latest reading of that term's monotonic clock. */
  monotonic = 0;

  /** Takes the reading of an entry; true when it is the first of its term. */
  observe(term: Term, { time, monotonic }: ClockReading): boolean {
    this.time = time;
    const isFirst = term !== this.term;
    if (!isFirst) this.age = this.ageAt(monotonic);
    this.monotonic = isFirst ? monotonic : Math.max(this.monotonic, monotonic);
    this.term = term;
    return isFirst;
  }

  /** Age at a later reading of the same term. */
  ageAt(monotonic: number): LogAge {
    return (this.age + Math.max(0, monotonic - this.monotonic)) as LogAge;
  }
}
