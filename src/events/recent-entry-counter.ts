/**
 * A watch that leaves a failed node resumes from a position that is up to this old: 5 s since its
 * last progress message, and the time to detect the failure and to reach another node. Under load,
 * progress messages come every second, so that about 2.5 s of entries are enough.
 */
const recentMs = 8_000;
/** The clock is read only once for this many entries. */
const entriesPerSample = 256;
const heavyEntriesPerSecond = 8_192;

/**
 * Determines how many of the newest entries stay in memory for watches that resume on this node.
 * Without these entries, the watches of a failed node would wait for log replays.
 *
 * Entries that are kept for seconds reach the garbage collector's old generation, which costs
 * throughput. A watch needs two seconds to move to another node. If the load is so high that
 * `recentEntriesMax` covers less time, no entries are kept.
 */
export class RecentEntryCounter {
  entriesToKeep = 0;
  /** The times at which the recent samples were completed, oldest first. */
  private readonly sampledAt: number[] = [];
  private unsampled = 0;

  constructor(
    private readonly recentEntriesMax: number,
    private readonly monotonic: () => number,
  ) {}

  countEntry(): void {
    this.unsampled = (this.unsampled + 1) % entriesPerSample;
    if (this.unsampled > 0) return;
    const { sampledAt } = this;
    const now = this.monotonic();
    sampledAt.push(now);
    while (now - (sampledAt[0] ?? now) > recentMs) sampledAt.shift();
    const recent = sampledAt.length * entriesPerSample;
    this.entriesToKeep = Math.min(recent + entriesPerSample, this.recentEntriesMax);
    if (recent <= this.recentEntriesMax) return;
    sampledAt.shift();
    // The short measurement detects the end of a burst, such as the node's start, before the first
    // entry after it is evicted.
    if (this.isHeavy(16, now) && this.isHeavy(2, now)) this.entriesToKeep = 0;
  }

  private isHeavy(samples: number, now: number): boolean {
    const seconds = (now - (this.sampledAt.at(-1 - samples) ?? -Infinity)) / 1_000;
    return samples * entriesPerSample > seconds * heavyEntriesPerSecond;
  }
}
