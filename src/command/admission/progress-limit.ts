/** The node always lets this many log entries be in progress. */
const entriesMin = 256;
/** This many entries belong to 1,024 transactions, which is all that a partition may have open. */
const entriesMax = 4_096;
/** The limit is the number of entries that were completed within this time. */
const finishMs = 1_000;
/**
 * A command that takes longer than this is waiting for something other than this node, such as a
 * partition without a majority. It stops counting, so that it does not keep other commands out.
 */
const stalledMs = 2_000;

/** The entries of the commands that started or ended between two calls of `advance`. */
export interface Period {
  readonly startedAt: number;
  inProgress: number;
  completed: number;
}

/**
 * Limits the commands in progress to what the node can finish in about a second, which is well within
 * the time limits of clients and transactions. More commands would not raise the rate. They would only
 * make each command slower, until all of them time out and their work is lost.
 *
 * A command counts by the log entries that it needs. Each completion frees its place and also raises
 * the limit, so after an idle period the limit doubles with every round trip.
 */
export class ProgressLimit {
  /** The periods of the last `stalledMs`, oldest first. The last one is `current`. */
  private periods: Period[];
  private current: Period = { startedAt: -Infinity, inProgress: 0, completed: 0 };
  private inProgress = 0;
  private completed = 0;

  constructor() {
    this.periods = [this.current];
  }

  get hasRoom(): boolean {
    return this.inProgress < Math.min(entriesMax, Math.max(entriesMin, this.completed));
  }

  /** Counts a command as in progress, and returns the period to pass to `remove`. */
  add(entries: number): Period {
    this.inProgress += entries;
    this.current.inProgress += entries;
    return this.current;
  }

  remove(entries: number, period: Period): void {
    // The commands of a stalled period no longer count.
    if (period.inProgress === 0) return;
    this.inProgress -= entries;
    period.inProgress -= entries;
  }

  countCompletion(entries: number): void {
    this.completed += entries;
    this.current.completed += entries;
  }

  /** Begins a new period, and forgets old completions and stalled commands. */
  advance(now: number): void {
    for (const period of this.periods) {
      const ageMs = now - period.startedAt;
      if (ageMs > finishMs) {
        this.completed -= period.completed;
        period.completed = 0;
      }
      if (ageMs > stalledMs) this.remove(period.inProgress, period);
    }
    this.current = { startedAt: now, inProgress: 0, completed: 0 };
    this.periods = this.periods.filter(({ startedAt }) => now - startedAt <= stalledMs);
    this.periods.push(this.current);
  }
}
