import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { EntrySource } from './entry-source.js';
import type { Watermark } from './watermark.js';

/** A timestamp for log entries: those after index `above` were applied at time `at` or later. */
interface Mark {
  readonly above: LogIndex;
  readonly at: number;
}

/** The entries of one partition, up to index `head`, that the tables do not contain yet. */
interface PartitionBacklog {
  head: LogIndex;
  /** The timestamps of the missing entries, oldest first. Never empty. */
  marks: readonly Mark[];
}

/** Maximum marks per partition. Beyond it, every second mark is merged into the one before it. */
const marksMax = 32;
/** Entries that are applied within this interval share one timestamp mark. */
const spacingMs = 4;
/**
 * Entries also share a timestamp mark if they are within the current lag divided by this number.
 */
const spacingDivisor = 16;

/**
 * Measures how far a projection's tables lag behind this node's state machine, in entries and in
 * milliseconds since the oldest missing entry was applied. From the event-loop turn in which the
 * log was seen to advance, the lag is never underestimated. It may be overestimated by the spacing
 * of the marks.
 *
 * Entries that are already missing when the tables are loaded count from the log time of the
 * tables' last entry. Limitation: the lag of empty tables counts from when they were loaded.
 */
export class LagMeter {
  private readonly behind = new Map<PartitionId, PartitionBacklog>();

  constructor(
    private readonly source: EntrySource,
    private readonly watermark: Watermark,
    private readonly clock: Clock,
  ) {}

  /** Records that a partition's log has advanced. Ignored until its checkpoint has been loaded. */
  advanced(partition: PartitionId): void {
    if (!this.watermark.knows(partition)) return;
    const head = this.source.head(partition);
    const at = this.clock.monotonic();
    const behind = this.behind.get(partition);
    if (!behind) {
      const above = this.watermark.at(partition);
      if (head > above) this.behind.set(partition, { head, marks: [{ above, at }] });
      return;
    }
    const { marks, head: above } = behind;
    behind.head = head;
    const [first, last] = [marks[0]?.at ?? at, marks.at(-1)?.at ?? at];
    if (at - last < Math.max(spacingMs, (at - first) / spacingDivisor)) return;
    behind.marks = [...marks, { above, at }];
    if (marks.length >= marksMax) behind.marks = behind.marks.filter((_, place) => place % 2 === 0);
  }

  /** Drops the timestamp marks of entries that the tables now contain. */
  absorbed(partition: PartitionId): void {
    const behind = this.behind.get(partition);
    if (!behind) return;
    const reached = this.watermark.at(partition);
    if (reached >= behind.head) this.behind.delete(partition);
    else {
      const first = behind.marks.findLastIndex(({ above }) => above <= reached);
      behind.marks = behind.marks.slice(Math.max(0, first));
    }
  }

  /** Initializes the lag after checkpoints are loaded. `ageMs` is the age of the last entry. */
  loaded(partition: PartitionId, ageMs: number): void {
    const [above, head] = [this.watermark.at(partition), this.source.head(partition)];
    const [first] = this.behind.get(partition)?.marks ?? [];
    if (head <= above || (first && first.above <= above)) return;
    const at = this.clock.monotonic() - Math.max(0, ageMs);
    this.behind.set(partition, { head, marks: [{ above, at }] });
  }

  lagMs(): number {
    let oldest = Infinity;
    for (const { marks } of this.behind.values()) {
      oldest = Math.min(oldest, marks[0]?.at ?? Infinity);
    }
    return oldest === Infinity ? 0 : this.clock.monotonic() - oldest;
  }

  lagEntries(partitions: readonly PartitionId[]): number {
    return partitions.reduce(
      (sum, p) => sum + Math.max(0, this.source.head(p) - this.watermark.at(p)),
      0,
    );
  }
}
