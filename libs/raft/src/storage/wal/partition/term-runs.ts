/**
 * Maps log indexes to terms using run-length encoding: it stores only the first index and the term
 * of each run of entries with the same term. Lookups are not bounds-checked, so the caller must
 * pass an index that is in the log.
 */
export class TermRuns {
  /**
   * For each run of consecutive log entries with the same term, the run's first index followed by
   * its term. Runs are in ascending index order.
   */
  private runs: number[] = [];
  /**
   * The first index and the term of the newest run of same-term entries. They are cached because
   * nearly all lookups fall in that run.
   */
  private newestStart = Infinity;
  private newestTerm = 0;

  at(index: number): number {
    if (index >= this.newestStart) return this.newestTerm;
    const run = this.runAt(index);
    return run < 0 ? 0 : (this.runs[run * 2 + 1] as number);
  }

  /**
   * Sets the term of the log entries from `first` to `last` inclusive, replacing any term that was
   * stored for them.
   */
  assign(first: number, last: number, term: number): void {
    if (first > this.newestStart && term === this.newestTerm) return;
    this.put(first, last, term);
    this.noteNewest();
  }

  /** Removes every run of same-term entries that starts after log index `last`. */
  cutAfter(last: number): void {
    const { runs } = this;
    while (runs.length > 0 && (runs[runs.length - 2] as number) > last) runs.length -= 2;
    this.noteNewest();
  }

  /** Removes every run of same-term entries that ends before log index `first`. */
  dropBefore(first: number): void {
    const run = this.runAt(first);
    if (run > 0) this.runs.splice(0, run * 2);
  }

  clear(): void {
    this.runs = [];
    this.noteNewest();
  }

  private put(first: number, last: number, term: number): void {
    const { runs } = this;
    if (first > this.newestStart) {
      runs.push(first, term);
      return;
    }
    const after = this.runAt(last + 1);
    const termAfter = after < 0 ? null : (runs[after * 2 + 1] as number);
    const from = this.runAt(first - 1) + 1;
    const joined = from > 0 && runs[from * 2 - 1] === term;
    const added = joined ? [] : [first, term];
    if (termAfter !== null && termAfter !== term) added.push(last + 1, termAfter);
    runs.splice(from * 2, (after + 1 - from) * 2, ...added);
  }

  private noteNewest(): void {
    const { runs } = this;
    this.newestStart = runs[runs.length - 2] ?? Infinity;
    this.newestTerm = runs[runs.length - 1] ?? 0;
  }

  /**
   * Returns the position of the run of same-term entries that contains log index `index`. Returns
   * −1 if the index precedes the first run.
   */
  private runAt(index: number): number {
    const { runs } = this;
    let low = 0;
    let high = runs.length / 2 - 1;
    while (low <= high) {
      const middle = (low + high) >> 1;
      if ((runs[middle * 2] as number) <= index) low = middle + 1;
      else high = middle - 1;
    }
    return high;
  }
}
