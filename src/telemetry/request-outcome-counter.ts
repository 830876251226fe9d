/**
 * Maximum number of distinct command or query names that get their own metric label. Clients choose
 * the names, so the number must be bounded. Further names are counted as `other`.
 */
const namesMax = 256;

/**
 * Counts requests by name and outcome in plain maps. A request costs only a few map operations;
 * labels are built when the metrics are scraped.
 */
export class RequestOutcomeCounter {
  private readonly counts = new Map<string, Map<string, number>>();

  add(name: string, outcome: string): void {
    let byOutcome = this.counts.get(name);
    if (byOutcome === undefined) {
      const key = this.counts.size < namesMax ? name : 'other';
      byOutcome = this.counts.get(key) ?? new Map<string, number>();
      this.counts.set(key, byOutcome);
    }
    byOutcome.set(outcome, (byOutcome.get(outcome) ?? 0) + 1);
  }

  /** Yields the name, outcome and count of each counter. */
  *rows(): Generator<readonly [string, string, number]> {
    for (const [name, byOutcome] of this.counts) {
      for (const [outcome, count] of byOutcome) yield [name, outcome, count];
    }
  }
}
