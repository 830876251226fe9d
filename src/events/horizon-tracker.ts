import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import type { RetentionHorizon } from './replay-ports.js';

interface TrackedPartition {
  /** No applied entry after this index has events. */
  lastEventIndex: number;
  /** The latest horizon, or null if the horizon has not moved since the last snapshot install. */
  trim: Trim | null;
}

interface Trim {
  /** No entry after this index, up to the horizon, has events. */
  readonly lastEventIndex: number;
  /** An entry without changes at the index of the horizon. */
  readonly placeholder: AppliedEntry;
}

/**
 * Tracks which positions before a partition's retention horizon have missed no event.
 *
 * The log also holds entries without events, such as state digests and the entries that move the
 * horizon. A client that has seen every event can therefore hold a position before the horizon, and
 * must be able to resume from that position.
 */
export class HorizonTracker {
  private readonly partitions = new Map<PartitionId, TrackedPartition>();

  constructor(private readonly horizonOf: (partition: PartitionId) => RetentionHorizon) {}

  applied(entry: AppliedEntry): void {
    const tracked = this.partitions.get(entry.partition) ?? this.restored(entry.partition, 0);
    if (entry.changes.length > 0) tracked.lastEventIndex = entry.index;
    else if (entry.command === null) this.noteHorizon(tracked, entry);
  }

  /** Starts tracking at a snapshot. Any entry up to `index` may have had events. */
  restored(partition: PartitionId, index: number): TrackedPartition {
    const tracked = { lastEventIndex: index, trim: null };
    this.partitions.set(partition, tracked);
    return tracked;
  }

  removed(partition: PartitionId): void {
    this.partitions.delete(partition);
  }

  /**
   * Returns an empty entry that takes a reader from `after` to the horizon, or null if the entries
   * in between may have had events.
   */
  skipToHorizon(partition: PartitionId, after: LogIndex): AppliedEntry | null {
    const trim = this.partitions.get(partition)?.trim;
    if (!trim || after < trim.lastEventIndex || after >= trim.placeholder.index) return null;
    return trim.placeholder;
  }

  private noteHorizon(tracked: TrackedPartition, entry: AppliedEntry): void {
    const { index } = this.horizonOf(entry.partition);
    if (index === (tracked.trim?.placeholder.index ?? 0)) return;
    tracked.trim = {
      lastEventIndex: Math.min(tracked.lastEventIndex, index),
      placeholder: { ...entry, index: asLogIndex(index) },
    };
  }
}
