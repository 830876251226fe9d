import { ALL_NAMESPACES } from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import { ChangeSelector, type WatchFilter } from '@metad/kinds/queries';
import type { ModelWatch, NamedWatch } from '@metad/state-machine';
import type { ChangeSelection } from '../../entries/change-selection.js';
import type { ChangeBatch } from '../change-batch.js';
import { selectionOfFilter } from '../filter-selection.js';
import type { EncodedEntry } from '../watch-message-encoder.js';
import type { WatchSink } from '../watch-ports.js';
import { ConnectionWindow } from './connection-window.js';
import { FlowControlWindow, type FlowControlLimits } from './flow-control-window.js';

/** A message that only requests an acknowledgement. Clients of every release acknowledge an unknown event. */
const PROBE = Buffer.from('{"event":"probe"}');

/** A watcher's position in a partition in which it is still catching up. */
export interface CatchUpPosition {
  /** The log index up to which all matching events have been sent. */
  readonly cursor: number;
  /**
   * The log index of the last event that matched the watcher's filter, or the index at which the
   * watch started if none has matched.
   */
  readonly previous: number;
}

/**
 * One open watch. In each partition, the watcher is either live or behind. A live watcher receives
 * events from the shared `WatchHub` as they are applied; a watcher that is behind reads the log
 * from its own position. Only one unfinished batch is buffered: if the client is too slow, the watcher
 * falls behind.
 */
export class Watcher {
  /** A watcher that has fallen behind reads the log as a reader of its own. */
  readonly readerType = 'watch';
  readonly selection: ChangeSelection;
  /** Selects the records of the base, and the changes that the watcher has missed. */
  readonly selector: ChangeSelector;
  /** The partitions in which the watcher is behind, in the order of their turns. */
  readonly behind = new Map<PartitionId, CatchUpPosition>();
  /** The partition whose log was last replayed for this watcher. */
  replayedPartition: PartitionId | null = null;
  /**
   * The last log index that this watcher has read, for each partition in which it is ahead of the
   * shared `WatchHub`. Entries up to that index are not sent again.
   */
  private readonly ahead = new Map<PartitionId, number>();
  /**
   * The `previous` index for the next event, in each partition in which this watcher has caught up
   * and has received no live event since. Its channel's index can be later than anything that the
   * consumer has received, which the consumer would read as a loss.
   */
  private readonly previous = new Map<PartitionId, number>();
  private readonly window: FlowControlWindow;
  private readonly connection: ConnectionWindow;
  private wake: (() => void) | null = null;
  /** The sequence number that `untilAcknowledged` waits for, and the function that ends the wait. */
  private awaited: { readonly mark: number; readonly resolve: () => void } | null = null;
  private hasEnded = false;
  /** See `ConnectionWaiter`. */
  servedAt = 0;
  /**
   * True while the snapshot is being sent. A snapshot does not wait for the connection's window, because
   * it holds one of the node's few slots, which also limit how far snapshots can exceed that window.
   */
  isInSnapshot = false;
  /** True while a catch-up is running for this watcher. */
  catchingUp = false;
  /**
   * Removes this watcher from the queue of watchers that are waiting to be sent their initial
   * snapshot.
   */
  leaveQueue: () => void = () => undefined;
  /** The time of the watcher's last progress message, or of its start. */
  progressAt: number;
  /** The value of `WatchHub.entriesDispatched` at the last progress message, or at the start. */
  progressEntries = 0;
  /** True if the consumer has been sent `staleMs`, and no progress message without it since. */
  isReportedStale = false;
  /** The hash of the kind's defaults when the watch was opened. Null without `watchDefaults`. */
  defaultsHash: string | null = null;
  /** Null unless the watch belongs to a named reader. */
  named: NamedWatch | null = null;
  /** Null unless an instance of a read model receives its requests on the watch. */
  model: ModelWatch | null = null;
  /** Number of messages sent to this watcher. */
  private messages = 0;
  /** The watcher's position already covers these changes, so they must precede any other message. */
  private batch: ChangeBatch | null = null;

  constructor(
    readonly filter: WatchFilter,
    private readonly sink: WatchSink,
    now: () => number,
    limits?: FlowControlLimits,
  ) {
    this.selector = new ChangeSelector(filter);
    this.selection = selectionOfFilter(filter);
    this.connection = sink.connectionWindow ?? new ConnectionWindow();
    this.window = new FlowControlWindow(now, this.connection, limits);
    this.progressAt = now();
  }

  /** The namespace whose concurrency limits the watch counts against. */
  get namespace(): string {
    return this.filter.namespace ?? ALL_NAMESPACES;
  }

  /** The size limit of a message with several snapshot records, or 0 if each is sent alone. */
  get batchBytesMax(): number {
    return this.sink.batchBytesMax ?? 0;
  }

  get ended(): boolean {
    return this.hasEnded;
  }

  /** True if the watcher may be sent records or events. */
  get hasRoom(): boolean {
    return this.window.isOpen && (this.connection.isOpen || this.isInSnapshot);
  }

  /** Progress messages are small, so they need no room in the connection's window. */
  get hasRoomForProgress(): boolean {
    return this.window.isOpen;
  }

  /**
   * True if, in every partition, the watcher is neither behind nor ahead of the shared log reader,
   * `WatchHub`.
   */
  get isLiveEverywhere(): boolean {
    return this.behind.size === 0 && this.ahead.size === 0;
  }

  get unacknowledgedMessages(): number {
    return this.window.unacknowledgedMessages;
  }

  silenceMs(): number {
    return this.window.silenceMs();
  }

  /**
   * Returns true if a newly applied log entry should be sent now to this watcher, which must not be
   * behind in the partition. If a flow-control window is full, marks the watcher as behind, so
   * that it reads the entry from the log later.
   */
  takes(partition: PartitionId, index: number, previous: number): boolean {
    const skipped = this.ahead.get(partition);
    if (skipped !== undefined) {
      if (index <= skipped) return false;
      this.ahead.delete(partition);
    }
    if (this.hasRoom) return true;
    this.fallBehind(partition, index - 1, previous);
    return false;
  }

  /** Makes the watcher read a partition's entries after `cursor` from the log. */
  fallBehind(partition: PartitionId, cursor: number, channelPrevious: number): void {
    const previous = this.takePrevious(partition) ?? channelPrevious;
    this.behind.set(partition, { cursor, previous });
  }

  /** Returns the watcher's own `previous` index for its next event, if it has one, and removes it. */
  takePrevious(partition: PartitionId): number | undefined {
    const previous = this.previous.get(partition);
    if (previous !== undefined) this.previous.delete(partition);
    return previous;
  }

  /**
   * Switches the watcher back to receiving a partition's events as they are applied. Called once
   * the watcher has caught up with `hubCursor`, the position of the shared log reader.
   */
  becomeLive(partition: PartitionId, hubCursor: number): void {
    const { cursor = hubCursor, previous } = this.behind.get(partition) ?? {};
    this.behind.delete(partition);
    if (previous !== undefined) this.previous.set(partition, previous);
    if (cursor > hubCursor) this.ahead.set(partition, cursor);
  }

  /**
   * Returns the log index up to which this watcher has been served in a partition. `hubCursor` is
   * the position of the shared log reader, which applies if the watcher is up to date.
   */
  positionIn(partition: PartitionId, hubCursor: number): number {
    return (
      this.behind.get(partition)?.cursor ?? Math.max(this.ahead.get(partition) ?? 0, hubCursor)
    );
  }

  /**
   * Sends the events of one log entry. If the consumer accepts batches and the events fit into one, they
   * are only added to it, so the caller must arrange a `flush`.
   */
  sendEntry(entry: EncodedEntry): void {
    this.servedAt = this.connection.sentBytes;
    const bytesMax = this.sink.changeBatchBytesMax;
    if (bytesMax !== undefined && entry.asBatchEntry !== undefined) {
      const batch = entry.asBatchEntry().appendTo(this.batch);
      if (batch.bytesMax <= bytesMax) {
        this.connection.reserve(batch.bytesMax - (this.batch?.bytesMax ?? 0));
        this.batch = batch;
        return;
      }
      if (this.flush()) return this.sendEntry(entry);
    }
    for (const message of entry.asMessages()) this.send(message);
  }

  /** Sends the unfinished batch. Returns false if there is none. */
  flush(): boolean {
    const { batch } = this;
    if (batch === null) return false;
    this.batch = null;
    this.connection.reserve(-batch.bytesMax);
    this.send(batch.message);
    return true;
  }

  /** Sends the unfinished batch, and returns the number of messages that have then been sent. */
  flushAndCount(): number {
    this.flush();
    return this.messages;
  }

  send(message: Uint8Array, mustMark = false): void {
    if (this.hasEnded) return;
    this.flush();
    this.messages += 1;
    this.sink.send(message, this.window.sent(message.length, mustMark));
  }

  answered(mark: number): void {
    this.window.answered(mark);
    this.resumeOrWait();
    if (this.awaited !== null && mark >= this.awaited.mark) this.awaited.resolve();
  }

  /** Resolves when the consumer has acknowledged the messages sent so far, or the watch has ended. */
  untilAcknowledged(): Promise<void> {
    if (this.hasEnded || this.unacknowledgedMessages === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.awaited = { mark: this.messages, resolve };
    });
  }

  /** Resolves when the flow-control windows have room again or the watch has ended. */
  untilRoom(): Promise<void> {
    if (this.hasEnded || this.hasRoom) return Promise.resolve();
    return new Promise((resolve) => {
      this.wake = resolve;
      this.resumeOrWait();
    });
  }

  /**
   * Requests an acknowledgement if the watcher waits for the connection's window and expects none. The
   * window may be full of the messages of watches that their consumer does not read.
   */
  probeIfBlocked(): void {
    if (this.needsProbe) this.send(PROBE, true);
  }

  /** See `FlowControlWindow.expireOldestMark`. */
  expireOldestMark(): void {
    this.window.expireOldestMark();
  }

  end(last: Uint8Array | null): void {
    if (this.hasEnded) return;
    this.flush();
    if (last !== null) this.sink.send(last, null);
    this.hasEnded = true;
    this.behind.clear();
    this.ahead.clear();
    this.sink.close();
    this.awaited?.resolve();
    this.resume();
  }

  /** Ends the call of `untilRoom`, if there is one. */
  resume(): void {
    const { wake } = this;
    this.wake = null;
    this.connection.removeWaiter(this);
    wake?.();
  }

  private get needsProbe(): boolean {
    return this.wake !== null && !this.window.awaitsAcknowledgement;
  }

  private resumeOrWait(): void {
    if (this.wake === null || !this.window.isOpen) return;
    if (this.hasRoom) return this.resume();
    this.connection.addWaiter(this);
    if (this.needsProbe && this.connection.takePromptProbe()) this.probeIfBlocked();
  }
}
