import type { AppliedEntry } from '@metad/eventsourcing';
import { asLogIndex, type PartitionId } from '@metad/foundation';
import { coversSelection } from '../../entries/change-selection.js';
import type { AllPartitionsEntrySource } from '../../entries/event-source.js';
import { erasureMatchesFilter, type ErasedHistory } from '@metad/kinds/queries';
import type { WatchHub } from '../channel/watch-hub.js';
import type { ErasureTracker } from '../erasure-tracker.js';
import type { WatchMessageEncoder } from '../watch-message-encoder.js';
import { ReplayScheduler } from './replay-scheduler.js';
import type { CatchUpPosition, Watcher } from './watcher.js';
import type { NamespaceSlots } from '../watch-ports.js';

const entriesPerRead = 128;
/** Maximum number of lagging watchers that read the log at the same time. The others wait. */
const readersMax = 16;

/** The entries of a partition that follow the index `after`. */
interface ReadEntries {
  readonly partition: PartitionId;
  readonly after: number;
  readonly entries: readonly AppliedEntry[];
  readonly erased: ErasedHistory;
}

/**
 * Sends missed events to watchers that have fallen behind, by reading the log from each watcher's
 * own position. A watcher that has caught up receives further events from the shared `WatchHub`.
 *
 * A watcher's partitions take turns, so that a burst in one does not delay the events of the others.
 * Only one of them is replayed at a time, because a node caches one replay for each reader.
 */
export class CatchUpReader {
  private reading = 0;
  /** Number of watchers that are currently catching up. */
  private served = 0;
  private readonly queue: (() => void)[] = [];
  private readonly turns: ReplayScheduler;

  /**
   * Creates the catch-up reader. `now` returns monotonic milliseconds. `onFailed` ends a watch
   * whose missed entries cannot be read.
   */
  constructor(
    private readonly hub: WatchHub,
    private readonly source: AllPartitionsEntrySource,
    private readonly erasures: ErasureTracker,
    private readonly messages: WatchMessageEncoder,
    now: () => number,
    replayLimiter: NamespaceSlots,
    private readonly onFailed: (watcher: Watcher, error: unknown) => void,
  ) {
    this.turns = new ReplayScheduler(now, replayLimiter);
    hub.onBehind = (watcher, partition) => {
      this.keepMissed(watcher, partition);
      this.begin(watcher);
    };
  }

  /**
   * Asks the entry buffer to keep the entries that a watcher has missed in a local partition.
   * Otherwise they would be evicted while the watcher waits for its client, and reading them would
   * need a log replay. The buffer still evicts them when it is full, or after a minute.
   */
  keepMissed(watcher: Watcher, partition: PartitionId): void {
    const from = watcher.behind.get(partition);
    if (from !== undefined) this.source.keepAfter(partition, asLogIndex(from.cursor), watcher);
  }

  /** Starts to catch a watcher up in the background, unless it is already catching up. */
  begin(watcher: Watcher): void {
    if (watcher.catchingUp || watcher.ended) return;
    watcher.catchingUp = true;
    for (const partition of watcher.behind.keys()) this.keepMissed(watcher, partition);
    this.served += 1;
    void this.run(watcher)
      .catch((error: unknown) => this.onFailed(watcher, error))
      .finally(() => {
        watcher.catchingUp = false;
        this.served -= 1;
        if (watcher.behind.size > 0) this.begin(watcher);
        if (this.served === 0) this.messages.clearCache();
      });
  }

  /**
   * Only a limited number of watchers may replay old log entries at once. This method takes that
   * permission from stalled watchers if others are waiting for it. Call it about once per second.
   */
  sweep(): void {
    this.turns.sweep();
  }

  private async run(watcher: Watcher): Promise<void> {
    try {
      // Check all partitions before any event is sent, because the replay of one partition is
      // wasted if another one then resets the watch.
      for (const [partition, { cursor }] of [...watcher.behind]) {
        await this.source.checkHorizon?.(partition, asLogIndex(cursor), watcher);
      }
      while (!watcher.ended && watcher.behind.size > 0) {
        await watcher.untilRoom();
        await this.untilReadable(watcher);
        await this.enter();
        try {
          for (const [partition] of [...watcher.behind]) await this.follow(watcher, partition);
        } finally {
          this.exit();
        }
      }
    } finally {
      this.turns.leave(watcher);
      this.source.release(watcher);
    }
  }

  /**
   * Requests permission for a watcher to replay old log entries, if some of the entries that it
   * missed are no longer in memory. Waits for the permission only if the watcher has no entries to
   * read from memory meanwhile.
   */
  private async untilReadable(watcher: Watcher): Promise<void> {
    const behind = [...watcher.behind.keys()];
    const replayed = behind.filter((partition) => this.replays(watcher, partition));
    if (replayed.length === 0) return this.turns.leave(watcher);
    this.turns.ask(watcher);
    if (replayed.length === behind.length) await this.turns.until(watcher);
  }

  /**
   * Sends a watcher its next missed events from one partition. If the events come from a replay of
   * old log entries, this method keeps reading until the watcher has caught up in the partition or
   * its window is full. That holds even after the replay has ended, because it ends at the oldest
   * entry in memory, which is the next to be evicted.
   */
  private async follow(watcher: Watcher, partition: PartitionId): Promise<void> {
    let hasReplayed = false;
    do {
      if (watcher.ended || !watcher.hasRoom) return;
      const replays = this.replays(watcher, partition);
      if (replays && !this.claimReplay(watcher, partition)) return;
      hasReplayed ||= replays;
      await this.advance(watcher, partition, hasReplayed);
    } while (hasReplayed ? watcher.behind.has(partition) : this.replays(watcher, partition));
  }

  /** Returns false if the watcher has no replay slot, or would abandon the replay of another partition. */
  private claimReplay(watcher: Watcher, partition: PartitionId): boolean {
    if (!this.turns.has(watcher)) return false;
    const current = watcher.replayedPartition ?? partition;
    if (current !== partition && this.replays(watcher, current)) return false;
    watcher.replayedPartition = partition;
    return true;
  }

  private replays(watcher: Watcher, partition: PartitionId): boolean {
    const at = watcher.behind.get(partition);
    return at !== undefined && this.source.isReplayed(partition, asLogIndex(at.cursor));
  }

  private async advance(
    watcher: Watcher,
    partition: PartitionId,
    isShared: boolean,
  ): Promise<void> {
    const from = watcher.behind.get(partition);
    if (from === undefined) return;
    const after = asLogIndex(from.cursor);
    const entries = await this.source.read(partition, after, entriesPerRead, watcher);
    const erased = await this.erasures.erasedOf(entries);
    if (watcher.ended) return;
    const read = { partition, after, entries, erased };
    this.deliverAll(watcher, read);
    if (isShared) this.share(watcher, read);
  }

  /**
   * Passes the entries that `reader` has read to the watchers that wait for a replay. The watches of
   * a failed node resume from nearly the same position, so a few replays serve them all.
   */
  private share(reader: Watcher, read: ReadEntries): void {
    const { partition, after, entries } = read;
    const last = entries.at(-1)?.index ?? after;
    for (const watcher of this.turns.queued()) {
      const cursor = watcher.behind.get(partition)?.cursor;
      if (cursor === undefined || cursor < after || cursor >= last) continue;
      // Entries from another node have only the changes that their reader has selected.
      if (!coversSelection(reader.selection, watcher.selection)) continue;
      this.deliverAll(watcher, read);
      if (!this.replays(watcher, partition)) this.turns.wake(watcher);
    }
  }

  /** Sends the events of the entries that follow `after`, except those that were already sent. */
  private deliverAll(watcher: Watcher, { partition, after, entries, erased }: ReadEntries): void {
    const from = watcher.behind.get(partition);
    if (from === undefined || from.cursor < after) return;
    let at = from;
    for (const entry of entries) {
      if (!watcher.hasRoom) break;
      if (entry.index > at.cursor) at = this.deliver(watcher, entry, erased, at);
    }
    watcher.flush();
    // A partition that has had its turn goes to the end of the queue.
    if (at !== from) watcher.behind.delete(partition);
    watcher.behind.set(partition, at);
    const hubCursor = this.hub.cursorOf(partition);
    if (at.cursor < hubCursor) return;
    watcher.becomeLive(partition, hubCursor);
    this.source.release(watcher, partition);
  }

  private deliver(
    watcher: Watcher,
    entry: AppliedEntry,
    erased: ErasedHistory,
    { previous }: CatchUpPosition,
  ): CatchUpPosition {
    const passed = watcher.selector
      .select(entry, erased)
      .map((change) => this.messages.cachedText(entry, change));
    const isErasure =
      entry.erased !== undefined && erasureMatchesFilter(watcher.filter, entry.erased);
    if (passed.length === 0 && !isErasure) return { cursor: entry.index, previous };
    watcher.sendEntry(this.messages.entry(entry, passed, watcher.filter, previous));
    return { cursor: entry.index, previous: entry.index };
  }

  private enter(): Promise<void> {
    if (this.reading < readersMax) {
      this.reading += 1;
      return Promise.resolve();
    }
    return new Promise((resolve) => this.queue.push(resolve));
  }

  private exit(): void {
    const next = this.queue.shift();
    if (next === undefined) this.reading -= 1;
    else next();
  }
}
