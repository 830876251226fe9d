import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import type { ProjectionLogEntrySource } from './entry-source.js';
import type { Watermark } from './watermark.js';

/**
 * A sample for measuring lag. It states that the log entries after index `above` were applied no
 * earlier than time `at`.
 */
interface Mark {
  readonly above: LogIndex;
  readonly at: number;
}

/**
 * The log entries of one partition that have been applied but not yet written to the projection's
 * tables. `head` is the index of the last such entry.
 */
interface PartitionBacklog {
  head: LogIndex;
  /** The times at which the unwritten entries were applied, oldest first. Never empty. */
  marks: readonly Mark[];
}

/**
 * Maximum number of timestamps kept per partition for measuring lag. At the limit, every second
 * timestamp is dropped.
 */
const marksMax = 32;
/**
 * Log entries that are applied within this many milliseconds share one timestamp in the lag
 * measurement.
 */
const spacingMs = 4;
/**
 * Limits how many timestamps are recorded while a projection is far behind. Two timestamps are at
 * least the current lag divided by this number apart.
 */
const spacingDivisor = 16;

/**
 * Measures how far a projection's tables lag behind this node's state machine. The lag is reported
 * as a number of log entries, and as the milliseconds since the oldest missing entry was applied.
 *
 * Time counts from the event-loop turn in which the meter learns of an entry. Neighboring entries
 * share a timestamp, so the lag may be slightly overestimated, but is never underestimated.
 *
 * If the tables are already behind when they are opened, time counts from the timestamp of the last
 * entry that they contain. For empty tables, time counts from when they were opened.
 */
export class LagMeter {
  private readonly behind = new Map<PartitionId, PartitionBacklog>();

  constructor(
    private readonly source: ProjectionLogEntrySource,
    private readonly watermark: Watermark,
    private readonly clock: Clock,
  ) {}

  /**
   * Records the time at which new log entries were applied in a partition. Does nothing until the
   * partition's checkpoint has been loaded.
   */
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

  /** Discards the timestamps of log entries whose rows have now been written to the tables. */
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

  /**
   * Starts measuring a projection's lag in a partition, after the checkpoint has been loaded.
   * `ageMs` is the age of the last log entry that was written to the projection's tables.
   */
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
