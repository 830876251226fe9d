import { MetadError } from '@metad/contract';
import type { AppliedEntry, ErasureScope } from '@metad/eventsourcing';
import { asLogIndex, type LogIndex, type PartitionId } from '@metad/foundation';
import { coversSelection } from '../../entries/change-selection.js';
import { PositionCompacted, type AllPartitionsEntrySource } from '../../entries/event-source.js';
import { ChannelIndex } from './channel-index.js';
import { PartitionReaders } from './partition-readers.js';
import { WatchChannel, type BehindListener } from './watch-channel.js';
import { erasureMatchesFilter, partitionsForFilter, type WatchFilter } from '@metad/kinds/queries';
import type { EncodedChange } from '../encoded-change.js';
import type { WatchMessageEncoder } from '../watch-message-encoder.js';
import type { ErrorLogger, WatchPartitionStatusSource } from '../watch-ports.js';
import type { Watcher } from '../session/watcher.js';

const entriesPerRead = 256;

/**
 * Reads each partition's new log entries once for all up-to-date watchers, and passes every event
 * to the watchers whose filters match. While there are no watchers, it only tracks the end of the
 * log and reads nothing.
 */
export class WatchHub {
  private readonly readers: PartitionReaders;
  private readonly cursors = new Map<PartitionId, number>();
  /** The partitions that were found on other nodes. Their cursors are set once a head is known. */
  private readonly seenRemote = new Set<PartitionId>();
  private readonly pumping = new Set<PartitionId>();
  private readonly channels = new Map<string, WatchChannel>();
  private readonly index = new ChannelIndex();
  private stopListening: (() => void) | null = null;
  private history = 0;
  /** Number of log entries that have been dispatched, in all partitions. */
  entriesDispatched = 0;
  /** Called when a watcher falls behind in a partition. The catch-up reader sets this callback. */
  onBehind: BehindListener = () => {};

  constructor(
    private readonly source: AllPartitionsEntrySource,
    private readonly partitions: WatchPartitionStatusSource,
    private readonly messages: WatchMessageEncoder,
    private readonly logger: ErrorLogger,
  ) {
    this.readers = new PartitionReaders(source, partitions);
  }

  start(): void {
    this.stopListening = this.source.onAdvance((partition) => this.advance(partition));
    this.trackAll();
  }

  stop(): void {
    this.stopListening?.();
    this.stopListening = null;
  }

  /**
   * Returns the log index up to which a partition's events have been sent to the watchers that have
   * finished catching up. For a partition that was added while watches were open, this index starts
   * before the partition's first entry. A partition on another node starts at its known head.
   */
  cursorOf(partition: PartitionId): number {
    let cursor = this.cursors.get(partition);
    if (cursor === undefined) {
      const startsAtHead = this.index.isEmpty || this.seenRemote.has(partition);
      cursor = startsAtHead ? this.source.head(partition) : 0;
      this.cursors.set(partition, cursor);
    }
    return cursor;
  }

  /**
   * Returns true if the watcher is registered for new events. A watcher that starts with a snapshot
   * is registered only after the snapshot has been sent.
   */
  follows(watcher: Watcher): boolean {
    return this.channels.get(watcher.filter.key)?.members.has(watcher) ?? false;
  }

  /** Returns a watcher's position in all partitions that its filter can match. */
  positionOf(watcher: Watcher): string {
    const partitions = partitionsForFilter(watcher.filter, this.partitions);
    return this.messages.positions(
      partitions.map((one) => [one, watcher.positionIn(one, this.cursorOf(one))] as const),
    );
  }

  join(watcher: Watcher): void {
    this.channelOf(watcher.filter).members.add(watcher);
  }

  leave(watcher: Watcher): void {
    const channel = this.channels.get(watcher.filter.key);
    if (!channel?.members.delete(watcher) || channel.members.size > 0) return;
    this.channels.delete(watcher.filter.key);
    this.index.remove(channel);
    this.readers.remove(channel.filter);
  }

  /**
   * Stops fetching changes from other nodes that no open watch needs. Called about once per second.
   */
  sweep(): void {
    this.readers.sweep();
  }

  /** Starts to read the log of every partition that has been added since the last call. */
  trackAll(): void {
    for (const partition of this.partitions.partitions()) {
      if (!this.source.isLocal(partition)) this.seenRemote.add(partition);
      else if (!this.cursors.has(partition)) this.advance(partition);
    }
  }

  /**
   * Resets the read position in every partition. Called when the cluster's incarnation has changed,
   * because log indexes of the old incarnation are no longer valid.
   */
  restart(): void {
    this.history += 1;
    this.cursors.clear();
    this.trackAll();
  }

  private channelOf(filter: WatchFilter): WatchChannel {
    let channel = this.channels.get(filter.key);
    if (channel === undefined) {
      if (this.index.isEmpty) this.forgetRemoteCursors();
      this.trackAll();
      const onBehind: BehindListener = (watcher, partition) => this.onBehind(watcher, partition);
      channel = new WatchChannel(filter, this.cursors, this.messages, onBehind);
      this.channels.set(filter.key, channel);
      this.index.add(channel);
      this.readers.add(filter);
      if (this.channels.size === 1) {
        for (const partition of this.cursors.keys()) this.reportPosition(partition);
      }
    }
    return channel;
  }

  /** Drops the cursors of partitions on other nodes, whose heads were not followed meanwhile. */
  private forgetRemoteCursors(): void {
    for (const partition of this.cursors.keys()) {
      if (!this.source.isLocal(partition)) this.cursors.delete(partition);
    }
  }

  private advance(partition: PartitionId): void {
    if (this.pumping.has(partition)) return;
    if (this.index.isEmpty) {
      this.cursors.set(partition, this.source.head(partition));
      return;
    }
    this.pumping.add(partition);
    void this.pump(partition).finally(() => {
      this.pumping.delete(partition);
      this.reportPosition(partition);
      // Check again for new entries. Otherwise, entries that were applied after the last read would
      // not be sent to watchers until the next entry is applied.
      if (this.isBehind(partition)) this.advance(partition);
    });
  }

  /** Keeps the entries that have not been dispatched in memory, if there are watchers. */
  private reportPosition(partition: PartitionId): void {
    const reader = this.readers.of(partition);
    if (this.index.isEmpty) this.source.release(reader, partition);
    else this.source.keepAfter(partition, asLogIndex(this.cursorOf(partition)), reader);
  }

  private isBehind(partition: PartitionId): boolean {
    const running = this.stopListening !== null;
    return running && this.cursorOf(partition) < this.source.head(partition);
  }

  /**
   * Reads a partition's new log entries and dispatches their events. Never rejects: if a read
   * fails, each watcher reads the missed entries on its own.
   */
  private async pump(partition: PartitionId): Promise<void> {
    const { history } = this;
    while (!this.index.isEmpty && this.isBehind(partition)) {
      const after = asLogIndex(this.cursorOf(partition));
      const reader = this.readers.of(partition);
      const { selection } = reader;
      try {
        const entries = await this.source.read(partition, after, entriesPerRead, reader);
        if (entries.length === 0)
          throw new Error(
            'reading the log for watches returned no entries, although newer entries have been applied',
          );
        if (history !== this.history || after !== this.cursors.get(partition)) return;
        // Read again if a replica may have filtered out changes that are now being watched.
        if (!coversSelection(selection, this.readers.of(partition).selection)) continue;
        for (const entry of entries) this.dispatch(entry);
      } catch (error) {
        this.loseTrack(partition, after, error);
        return;
      }
    }
  }

  /** Sends a partition's next entry to the watchers. A source that never calls `onAdvance` can push its entries here. */
  dispatch(entry: AppliedEntry): void {
    const { changes, partition, index } = entry;
    if (changes.length > 0 && !this.index.isEmpty) {
      const texts = changes.map((change) => this.messages.liveText(entry, change));
      this.deliver(entry, texts);
    } else if (entry.erased !== undefined) this.deliverErasure(entry, entry.erased);
    this.cursors.set(partition, index);
    this.entriesDispatched += 1;
  }

  private deliver(entry: AppliedEntry, texts: readonly EncodedChange[]): void {
    const [first] = texts;
    if (texts.length === 1 && first !== undefined) {
      // Fast path for the common case of a log entry with one event. The event goes directly to
      // each matching group of watchers, without first collecting the events per group.
      this.index.forEachMatching(first, (channel) => channel.offer(entry, texts));
      return;
    }
    for (const [channel, passed] of this.passedBy(texts)) channel.offer(entry, passed);
  }

  /** Every partition logs the erasure of a namespace, also those that a watch does not cover. */
  private deliverErasure(entry: AppliedEntry, scope: ErasureScope): void {
    for (const channel of this.channels.values()) {
      if (!erasureMatchesFilter(channel.filter, scope)) continue;
      const covered = partitionsForFilter(channel.filter, this.partitions);
      if (covered.includes(entry.partition)) channel.offer(entry, []);
    }
  }

  private passedBy(texts: readonly EncodedChange[]): Map<WatchChannel, EncodedChange[]> {
    const byChannel = new Map<WatchChannel, EncodedChange[]>();
    for (const text of texts) {
      this.index.forEachMatching(text, (channel) => {
        const passed = byChannel.get(channel);
        if (passed === undefined) byChannel.set(channel, [text]);
        else passed.push(text);
      });
    }
    return byChannel;
  }

  private loseTrack(partition: PartitionId, after: LogIndex, error: unknown): void {
    if (!(error instanceof PositionCompacted || error instanceof MetadError)) {
      this.logger.error(
        { err: error, partition },
        'failed to read applied log entries for watches',
      );
    }
    for (const channel of this.channels.values()) {
      const followed = partitionsForFilter(channel.filter, this.partitions);
      if (followed.includes(partition)) channel.loseTrack(partition, after);
    }
    this.cursors.set(partition, this.source.head(partition));
  }
}
