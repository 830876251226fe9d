/** One sample of a metric, in the format that prom-client expects. */
interface Sample {
  readonly metricName: string;
  readonly labels: Record<string, string>;
  readonly value: number;
}

/**
 * Upper bounds of the latency histogram's buckets, in seconds. They range from the duration of an
 * in-memory lookup to the duration of a leader failover.
 */
const BOUNDS = [0.0005, 0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 10];

/**
 * A histogram of durations without labels. An observation costs a short search and two additions,
 * and allocates nothing. The histogram of prom-client hashes its labels on every observation, which
 * would slow down every command.
 */
export class FixedBucketHistogram {
  /** Number of observations per bucket. The last bucket counts values above all bounds. */
  private readonly counts = new Float64Array(BOUNDS.length + 1);
  private sum = 0;

  constructor(
    readonly name: string,
    readonly help: string,
  ) {}

  observe(seconds: number): void {
    let at = 0;
    while (at < BOUNDS.length && seconds > (BOUNDS[at] as number)) at += 1;
    this.counts[at] = (this.counts[at] as number) + 1;
    this.sum += seconds;
  }

  /** Returns the histogram's samples. A prom-client registry calls this method on every scrape. */
  get(): Promise<{ name: string; help: string; type: 'histogram'; values: Sample[] }> {
    const { name, help, sum } = this;
    const values: Sample[] = [];
    let below = 0;
    for (const [at, count] of this.counts.entries()) {
      below += count;
      const le = at < BOUNDS.length ? String(BOUNDS[at]) : '+Inf';
      values.push({ metricName: `${name}_bucket`, labels: { le }, value: below });
    }
    values.push({ metricName: `${name}_sum`, labels: {}, value: sum });
    values.push({ metricName: `${name}_count`, labels: {}, value: below });
    return Promise.resolve({ name, help, type: 'histogram', values });
  }
}
