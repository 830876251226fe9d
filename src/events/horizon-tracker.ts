import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import type { RetentionHorizon } from '@metad/reads';

/** Maximum number of erasures that a reader can skip to. An older one counts as an event. */
export const trackedErasuresMax = 1_000;

interface TrackedPartition {
  /** No applied entry after this index has events. */
  lastEventIndex: number;
  /** The erasures after `lastEventIndex`, in log order. */
  erasures: AppliedEntry[];
  /** The latest horizon, or null if the horizon has not moved since the last snapshot install. */
  trim: Trim | null;
}

interface Trim {
  /** No entry after this index, up to the horizon, has events. */
  readonly lastEventIndex: number;
  readonly horizonIndex: number;
  /** The erasures after `lastEventIndex`, and then an entry without changes, up to the horizon. */
  readonly entries: readonly AppliedEntry[];
}

/**
 * Tracks which positions before a partition's retention horizon have missed no event.
 *
 * The log also holds entries without events, such as state digests and the entries that move the
 * horizon. A client that has seen every event can therefore hold a position before the horizon, and
 * must be able to resume from that position. It still receives the erasures in between, so a watch
 * never misses one, even if the erasure itself has moved the horizon.
 */
export class HorizonTracker {
  private readonly partitions = new Map<PartitionId, TrackedPartition>();

  constructor(private readonly horizonOf: (partition: PartitionId) => RetentionHorizon) {}

  applied(entry: AppliedEntry): void {
    const tracked = this.partitions.get(entry.partition) ?? this.restored(entry.partition, 0);
    if (entry.changes.length > 0) {
      tracked.lastEventIndex = entry.index;
      if (tracked.erasures.length > 0) tracked.erasures = [];
    } else if (entry.command === null) {
      if (entry.erased !== undefined && tracked.erasures.push(entry) > trackedErasuresMax)
        tracked.lastEventIndex = (tracked.erasures.shift() as AppliedEntry).index;
      this.noteHorizon(tracked, entry);
    }
  }

  /** Starts tracking at a snapshot. Any entry up to `index` may have had events. */
  restored(partition: PartitionId, index: number): TrackedPartition {
    const tracked = { lastEventIndex: index, erasures: [], trim: null };
    this.partitions.set(partition, tracked);
    return tracked;
  }

  removed(partition: PartitionId): void {
    this.partitions.delete(partition);
  }

  /**
   * Returns the entries that take a reader from `after` to the horizon, or null if the entries in
   * between may have had events.
   */
  skipToHorizon(partition: PartitionId, after: LogIndex): readonly AppliedEntry[] | null {
    const trim = this.partitions.get(partition)?.trim;
    if (!trim || after < trim.lastEventIndex || after >= trim.horizonIndex) return null;
    return trim.entries.filter(({ index }) => index > after);
  }

  private noteHorizon(tracked: TrackedPartition, entry: AppliedEntry): void {
    const index = asLogIndex(this.horizonOf(entry.partition).index);
    if (index === (tracked.trim?.horizonIndex ?? 0)) return;
    const entries = tracked.erasures.filter((erasure) => erasure.index <= index);
    const { erased: _erased, ...empty } = entry;
    if (entries.at(-1)?.index !== index) entries.push({ ...empty, index });
    const lastEventIndex = Math.min(tracked.lastEventIndex, index);
    tracked.trim = { lastEventIndex, horizonIndex: index, entries };
  }
}
