/**
 * A histogram of latencies in microseconds, modelled on Gil Tene's HdrHistogram. Each power of two
 * has 128 buckets, so quantiles are accurate to 0.8% and memory use is fixed (28 KiB). Recording
 * takes a few nanoseconds and allocates nothing.
 */
const subBucketBits = 7;
const subBuckets = 1 << subBucketBits;
const doublings = 27;
/** Largest recordable latency (4.7 hours). Larger values are clamped to it. */
const valueMax = 2 ** (subBucketBits + doublings) - 1;

export interface LatencySummary {
  readonly p50: number;
  readonly p90: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
  readonly mean: number;
}

export class Histogram {
  private readonly counts = new Float64Array(subBuckets * (doublings + 1));
  private total = 0;
  private sum = 0;
  private largest = 0;

  get count(): number {
    return this.total;
  }

  /** Records one latency. A negative value, caused by a clock step, counts as 0. */
  record(micros: number): void {
    const value = micros < 0 ? 0 : micros > valueMax ? valueMax : micros;
    this.counts[bucketOf(value)]! += 1;
    this.total += 1;
    this.sum += value;
    if (value > this.largest) this.largest = value;
  }

  /** Returns the latency at the given quantile (0 to 1). */
  quantile(quantile: number): number {
    const rank = Math.max(1, Math.ceil(quantile * this.total));
    let seen = 0;
    for (let at = 0; at < this.counts.length; at += 1) {
      seen += this.counts[at] as number;
      if (seen >= rank) return Math.min(upperBound(at), this.largest);
    }
    return 0;
  }

  merge(other: Histogram): void {
    for (let at = 0; at < this.counts.length; at += 1) {
      this.counts[at]! += other.counts[at] as number;
    }
    this.total += other.total;
    this.sum += other.sum;
    this.largest = Math.max(this.largest, other.largest);
  }

  reset(): void {
    this.counts.fill(0);
    this.total = 0;
    this.sum = 0;
    this.largest = 0;
  }

  summary(): LatencySummary {
    return {
      p50: Math.round(this.quantile(0.5)),
      p90: Math.round(this.quantile(0.9)),
      p99: Math.round(this.quantile(0.99)),
      p999: Math.round(this.quantile(0.999)),
      max: Math.round(this.largest),
      mean: this.total === 0 ? 0 : Math.round(this.sum / this.total),
    };
  }
}

/**
 * Returns the bucket for a latency. Buckets 0 to 127 are one microsecond wide; each later group of
 * 128 covers the next power of two.
 */
function bucketOf(value: number): number {
  const whole = Math.floor(value);
  if (whole < subBuckets) return whole;
  const doubling = Math.floor(Math.log2(whole)) - subBucketBits;
  const within = Math.floor(whole / 2 ** doubling) - subBuckets;
  return subBuckets * (doubling + 1) + within;
}

function upperBound(bucket: number): number {
  if (bucket < subBuckets) return bucket;
  const doubling = Math.floor(bucket / subBuckets) - 1;
  const within = bucket % subBuckets;
  return (subBuckets + within + 1) * 2 ** doubling - 1;
}
