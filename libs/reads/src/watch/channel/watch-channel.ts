import type { AppliedEntry } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import type { WatchFilter } from '@metad/kinds/queries';
import type { EncodedChange } from '../encoded-change.js';
import type { WatchMessageEncoder } from '../watch-message-encoder.js';
import type { Watcher } from '../session/watcher.js';

export type BehindListener = (watcher: Watcher, partition: PartitionId) => void;

/** A group of watchers with equal filters. Each matching event is encoded once for all of them. */
export class WatchChannel {
  readonly members = new Set<Watcher>();
  /**
   * For each partition, the log index of the last entry with an event that matched this group's
   * filter.
   */
  private readonly passed: Map<PartitionId, number>;
  private isFlushScheduled = false;

  /**
   * Creates a group of watchers for one filter. `cursors` holds, per partition, the log index up to
   * which `WatchHub` has already dispatched events.
   */
  constructor(
    readonly filter: WatchFilter,
    cursors: ReadonlyMap<PartitionId, number>,
    private readonly messages: WatchMessageEncoder,
    private readonly onBehind: BehindListener,
  ) {
    this.passed = new Map(cursors);
  }

  /**
   * Sends the matching events of one log entry to every watcher in this group that is not lagging
   * behind. An erasure has no `texts`.
   */
  offer(entry: AppliedEntry, texts: readonly EncodedChange[]): void {
    const { partition, index } = entry;
    if (this.filter.omittedPartitions.includes(partition)) return;
    const previous = this.passed.get(partition) ?? 0;
    this.passed.set(partition, index);
    this.scheduleFlush();
    const shared = this.messages.entry(entry, texts, this.filter, previous);
    for (const watcher of this.members) {
      if (watcher.behind.has(partition)) continue;
      if (watcher.takes(partition, index, previous)) {
        const ownPrevious = watcher.takePrevious(partition) ?? previous;
        watcher.sendEntry(
          ownPrevious === previous
            ? shared
            : this.messages.entry(entry, texts, this.filter, ownPrevious),
        );
      } else if (watcher.behind.has(partition)) this.onBehind(watcher, partition);
    }
  }

  /**
   * Marks every watcher in this group as behind in a partition, so that each reads the missed log
   * entries separately. Called when `WatchHub`, the shared log reader, has failed to read the
   * entries after `index`.
   */
  loseTrack(partition: PartitionId, index: number): void {
    const previous = this.passed.get(partition) ?? 0;
    for (const watcher of this.members) {
      if (watcher.behind.has(partition)) continue;
      const cursor = watcher.positionIn(partition, index);
      watcher.fallBehind(partition, cursor, previous);
      this.onBehind(watcher, partition);
    }
  }

  /** The entries of one round are offered in promise callbacks, all of which run before the next tick. */
  private scheduleFlush(): void {
    if (this.isFlushScheduled) return;
    this.isFlushScheduled = true;
    process.nextTick(() => {
      this.isFlushScheduled = false;
      for (const watcher of this.members) watcher.flush();
    });
  }
}
