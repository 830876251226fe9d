const minuteMs = 60_000;
const dayMs = 86_400_000;
/** Files grow in large steps, so a shorter observation would give a meaningless rate. */
const observationMsMin = 10 * minuteMs;

/** Computes how fast a size grows, from at most one sample per minute of the last 24 hours. */
export class GrowthRate {
  private readonly samples: { readonly at: number; readonly bytes: number }[] = [];

  /** Records a size. `at` is a monotonic time in milliseconds. */
  add(at: number, bytes: number): void {
    const { samples } = this;
    if (at - (samples.at(-1)?.at ?? -Infinity) < minuteMs) return;
    samples.push({ at, bytes });
    while (at - (samples[0]?.at ?? at) > dayMs) samples.shift();
  }

  /** Returns the growth in bytes per day, or null if the samples span less than ten minutes. */
  bytesPerDay(): number | null {
    const first = this.samples[0];
    const last = this.samples.at(-1);
    if (first === undefined || last === undefined) return null;
    const elapsedMs = last.at - first.at;
    if (elapsedMs < observationMsMin) return null;
    return Math.round(((last.bytes - first.bytes) / elapsedMs) * dayMs);
  }
}
