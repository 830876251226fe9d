import type { Clock, PartitionId } from '@metad/foundation';
import { MetadError, validateStartPosition, type ClusterLogPosition } from '@metad/contract';
import { PositionCompacted } from '../../entries/event-source.js';
import { prefersSnapshot } from './catch-up-choice.js';
import { CatchUpReader } from './catch-up-reader.js';
import {
  defaultsHashOf,
  filterCoversKind,
  partitionsForFilter,
  requireCoveredPartition,
  selectedPartitionsOf,
  type WatchFilter,
} from '@metad/kinds/queries';
import type { KindRegistry } from '@metad/kinds/rules';
import type { WatchHub } from '../channel/watch-hub.js';
import type { ErasureTracker } from '../erasure-tracker.js';
import type {
  ProgressPurpose,
  WatchMessageEncoder,
  WatchResetReason,
} from '../watch-message-encoder.js';
import type {
  ErrorLogger,
  WatchedLog,
  WatchPartitionStatusSource,
  WatchRecordSource,
  WatchSink,
  WatchSlots,
} from '../watch-ports.js';
import { watchStartIndex, type WatchStartPosition } from '../watch-request.js';
import { sendWatchBase, sendWatchSnapshot } from './watch-snapshot.js';
import { Watcher } from './watcher.js';
import { defaultFlowControlLimits } from './flow-control-window.js';

export const defaultWatchSessionLimits = {
  /**
   * Interval between a watch's progress messages. The timer is checked once per second, so clients
   * get a message at least every 5 seconds, as the protocol guarantees.
   */
  progressMs: 3_500,
  /**
   * A progress message is also due after this many log entries. Under load, the consumer's position
   * would otherwise be older than the entries that another node has in memory when the watch moves.
   */
  progressEntries: 2_048,
  /**
   * A watch is ended with a reset message if its client takes this long to acknowledge a message.
   */
  silenceMs: 15_000,
  /** A watch is ended if no replica of one of its partitions has answered for this long. */
  unreachableMs: 5_000,
  window: defaultFlowControlLimits,
};

export type WatchSessionLimits = Readonly<typeof defaultWatchSessionLimits>;

/**
 * After sending a watch's snapshot, the node waits for the consumer's acknowledgement before it begins
 * another snapshot. The wait lasts at most this long for each message that is not acknowledged yet.
 */
const readMsPerMessageMax = 1;

const RESUMABLE_REASONS: ReadonlySet<WatchResetReason> = new Set([
  'SLOW_CONSUMER',
  'NODE_STOPPING',
  'PARTITION_UNAVAILABLE',
]);

/** Manages this node's open watches: starts them, sends progress messages, and ends them. */
export class WatchSessions {
  /** Number of watches that were reset, by reason. */
  readonly resets = new Map<WatchResetReason, number>();
  private readonly watchers = new Set<Watcher>();
  private readonly catchUp: CatchUpReader;
  private incarnation: string | null = null;

  constructor(
    private readonly hub: WatchHub,
    private readonly source: WatchedLog,
    private readonly partitions: WatchPartitionStatusSource & WatchRecordSource,
    private readonly erasures: ErasureTracker,
    private readonly messages: WatchMessageEncoder,
    private readonly concurrencyLimits: WatchSlots,
    private readonly clock: Pick<Clock, 'monotonic' | 'after'>,
    private readonly logger: ErrorLogger,
    private readonly limits: WatchSessionLimits = defaultWatchSessionLimits,
  ) {
    const now = (): number => clock.monotonic();
    this.catchUp = new CatchUpReader(
      hub,
      source,
      erasures,
      messages,
      now,
      concurrencyLimits.replays,
      (watcher, error) => this.fail(watcher, error),
    );
    partitions.onChange(() => this.onPartitions());
  }

  get size(): number {
    return this.watchers.size;
  }

  list(): readonly Watcher[] {
    return [...this.watchers];
  }

  /** Counts the open watches that can receive records of a kind in a namespace. */
  countOfKind(namespace: string, kind: string): number {
    const isOfKind = ({ filter }: Watcher): boolean => filterCoversKind(filter, namespace, kind);
    return [...this.watchers].filter(isOfKind).length;
  }

  /**
   * Fetches the heads of the watched partitions that are on other nodes. Call this method before
   * `open`. Throws NO_LEADER if no replica of such a partition answers.
   */
  prepare(filter: WatchFilter): Promise<void> {
    return this.source.refresh(partitionsForFilter(filter, this.partitions));
  }

  /** Returns true if a snapshot is the cheaper way to catch up from a position. Call `prepare` first. */
  prefersSnapshot(filter: WatchFilter, from: ClusterLogPosition): boolean {
    return prefersSnapshot(filter, from, this.source, this.partitions);
  }

  /**
   * Opens a watch. Throws OVERLOADED if the namespace or the node has reached its limit of watches,
   * or NO_LEADER if this node does not know the partitions yet.
   */
  open(filter: WatchFilter, from: WatchStartPosition, sink: WatchSink): Watcher {
    const { partitions, concurrencyLimits: shares, clock, limits } = this;
    const covered = partitionsForFilter(filter, partitions);
    requireCoveredPartition(filter, partitions);
    if (covered.length === 0) throw starting();
    if (typeof from !== 'string') validateStartPosition(from, covered, 'from');
    const watcher = new Watcher(filter, sink, () => clock.monotonic(), limits.window);
    shares.watches.take(watcher.namespace);
    this.watchers.add(watcher);
    watcher.progressEntries = this.hub.entriesDispatched;
    if (from !== 'snapshot' && from !== 'base') this.begin(watcher, from);
    else this.queueSnapshot(watcher, from);
    return watcher;
  }

  /** Ends a watch without a reset message, because its consumer has closed it or disappeared. */
  close(watcher: Watcher): void {
    this.finish(watcher, null);
  }

  /**
   * Sends the progress messages that are due, and ends watches whose clients have stopped
   * acknowledging. Call this method about once per second. A watcher that is receiving events also
   * needs progress messages, because they carry its position in partitions without events.
   */
  sweep(): void {
    const { hub, messages } = this;
    const now = this.clock.monotonic();
    this.catchUp.sweep();
    hub.sweep();
    this.resetUnreachable();
    if (this.watchers.size === 0) return;
    const staleMsOf = this.measureStaleness();
    let shared: string | null = null;
    for (const watcher of this.watchers) {
      const staleMs = staleMsOf(watcher.filter);
      // A change in either direction is reported at once, because HTTP watches have no heartbeats
      // and because a consumer is current again only after a progress message.
      const isDue =
        now - watcher.progressAt >= this.limits.progressMs ||
        hub.entriesDispatched - watcher.progressEntries >= this.limits.progressEntries ||
        watcher.isReportedStale !== (staleMs !== null);
      watcher.probeIfBlocked();
      if (watcher.silenceMs() >= this.limits.silenceMs) {
        this.reset(watcher, 'SLOW_CONSUMER');
        watcher.expireOldestMark();
      } else if (isDue && watcher.hasRoomForProgress) {
        if (!hub.follows(watcher)) continue;
        // All up-to-date watchers that cover every partition have the same position. Format that
        // position only once, because it may list thousands of partitions.
        const isLevel =
          watcher.isLiveEverywhere &&
          selectedPartitionsOf(watcher.filter, this.partitions) === null;
        const position = isLevel ? (shared ??= hub.positionOf(watcher)) : hub.positionOf(watcher);
        watcher.progressAt = now;
        watcher.progressEntries = hub.entriesDispatched;
        watcher.isReportedStale = staleMs !== null;
        const isBehind = watcher.behind.size > 0;
        watcher.send(messages.progress(position, watcher.flushAndCount(), isBehind, staleMs), true);
      }
    }
  }

  /**
   * Sends a progress message if the watch has been sent every event up to `indexes`, unless that is null.
   * Returns false if it has not, or if its flow-control window is full.
   */
  sendProgressAfter(
    watcher: Watcher,
    indexes: ReadonlyMap<PartitionId, number> | null,
    purpose?: ProgressPurpose,
  ): boolean {
    const { hub, messages } = this;
    if (!hub.follows(watcher) || !watcher.hasRoomForProgress) return false;
    const isSent = (partition: PartitionId): boolean =>
      watcher.positionIn(partition, hub.cursorOf(partition)) >=
      (indexes === null ? 0 : (indexes.get(partition) ?? Infinity));
    if (!partitionsForFilter(watcher.filter, this.partitions).every(isSent)) return false;
    const staleMs = this.staleMsOf(watcher.filter);
    const isBehind = watcher.behind.size > 0;
    if (!isBehind) watcher.progressAt = this.clock.monotonic();
    watcher.isReportedStale = staleMs !== null;
    watcher.send(
      messages.progress(
        hub.positionOf(watcher),
        watcher.flushAndCount(),
        isBehind,
        staleMs,
        purpose,
      ),
      // The request for an acknowledgement reveals a reader whose inbox is gone.
      purpose === undefined || !('confirmed' in purpose),
    );
    return true;
  }

  /**
   * Examines all partitions once, and returns a function that gives the `staleMs` of a filter: that
   * of its most stale partition, or null if all of its partitions are current.
   */
  measureStaleness(): (filter: WatchFilter) => number | null {
    const stale = new Map<PartitionId, number>();
    for (const partition of this.partitions.partitions()) {
      const staleMs = this.source.staleMs(partition);
      if (staleMs !== null) stale.set(partition, staleMs);
    }
    if (stale.size === 0) return () => null;
    const overall = highestOf([...stale.values()]);
    return (filter) => {
      const covered = selectedPartitionsOf(filter, this.partitions);
      return covered === null ? overall : highestOf(covered.map((one) => stale.get(one) ?? null));
    };
  }

  /** Returns the `staleMs` of one filter or, without a filter, of this node's own replicas. */
  staleMsOf(filter: WatchFilter | null): number | null {
    const { partitions, source } = this;
    const covered =
      filter === null
        ? partitions.partitions().filter((partition) => source.isLocal(partition))
        : partitionsForFilter(filter, partitions);
    return highestOf(covered.map((partition) => source.staleMs(partition)));
  }

  /**
   * Fetches what `staleMsOf` needs for a filter that no open watch has. Throws NO_LEADER if no
   * replica of a partition on other nodes answers.
   */
  refreshFreshness(filter: WatchFilter): Promise<void> {
    return this.source.refreshFreshness(partitionsForFilter(filter, this.partitions));
  }

  /** Returns a watch's current position, or null while its snapshot is being sent. */
  positionOf(watcher: Watcher): string | null {
    return this.hub.follows(watcher) ? this.hub.positionOf(watcher) : null;
  }

  /**
   * Resets all watches at shutdown. Each consumer gets a position to resume from on another node.
   */
  stop(): void {
    for (const watcher of [...this.watchers]) this.reset(watcher, 'NODE_STOPPING');
  }

  /**
   * Resets the watches whose filter tests a field that no longer exists, and those with `watchDefaults`
   * whose kind has other defaults in `kinds`. A node learns a declaration before its replicas rewrite any
   * record, so no watch sees a record lose the field. The watch of a removed kind stays open, because it
   * could not be opened again.
   */
  resetAfterKindChange(kinds: KindRegistry): void {
    for (const watcher of [...this.watchers]) {
      const { filter, defaultsHash } = watcher;
      const hash = defaultsHash === null ? null : defaultsHashOf(filter.kind, kinds);
      if (filter.findRejection()?.hasLostField) this.reset(watcher, 'FILTER_INVALID');
      else if (hash !== null && hash !== defaultsHash) this.reset(watcher, 'DEFAULTS_CHANGED');
    }
  }

  private begin(watcher: Watcher, from: WatchStartPosition): void {
    const { hub, partitions, source } = this;
    for (const partition of partitionsForFilter(watcher.filter, partitions)) {
      // The dispatcher's cursor in a partition on another node can lag behind the fetched head.
      const now = source.isLocal(partition) ? null : source.head(partition);
      const index = watchStartIndex(partition, from) ?? now;
      if (index === null) hub.cursorOf(partition);
      else watcher.behind.set(partition, { cursor: index, previous: index });
    }
    hub.join(watcher);
    this.catchUp.begin(watcher);
  }

  /** Ends the watches that cover a partition of which no replica answers. */
  private resetUnreachable(): void {
    const unreachable = new Set(this.source.unreachableFor(this.limits.unreachableMs));
    if (unreachable.size === 0) return;
    for (const watcher of [...this.watchers]) {
      const covered = partitionsForFilter(watcher.filter, this.partitions);
      if (covered.some((one) => unreachable.has(one))) this.reset(watcher, 'PARTITION_UNAVAILABLE');
    }
  }

  /** A watcher whose connection has no room passes its slot on, and queues again when there is room. */
  private queueSnapshot(watcher: Watcher, from: 'snapshot' | 'base'): void {
    if (watcher.ended) return;
    const { snapshots } = this.concurrencyLimits;
    watcher.leaveQueue = snapshots.ask(watcher.namespace, () => {
      if (watcher.hasRoom) return void this.beginWithSnapshot(watcher, from);
      setImmediate(() => snapshots.release(watcher.namespace, 1, true));
      void watcher.untilRoom().then(() => this.queueSnapshot(watcher, from));
    });
  }

  private async beginWithSnapshot(watcher: Watcher, from: 'snapshot' | 'base'): Promise<void> {
    const { hub, source, partitions, erasures, messages } = this;
    try {
      const send = from === 'base' ? sendWatchBase : sendWatchSnapshot;
      watcher.isInSnapshot = true;
      await send(watcher, { source, records: partitions, erasures, messages }, (partition) =>
        this.catchUp.keepMissed(watcher, partition),
      );
      watcher.isInSnapshot = false;
      if (watcher.ended) return;
      hub.join(watcher);
      this.catchUp.begin(watcher);
    } catch (error) {
      this.fail(watcher, error);
    } finally {
      await this.releaseSnapshotSlot(watcher);
    }
  }

  /**
   * Lets the next snapshot begin once the consumer has read this one. A small snapshot fits into its
   * flow-control window, so hundreds of them would otherwise pile up in a client's connection, ahead of
   * the replies to its renewals. The wait is limited, because a consumer may read its watch much later.
   */
  private async releaseSnapshotSlot(watcher: Watcher): Promise<void> {
    const waitMs = watcher.unacknowledgedMessages * readMsPerMessageMax;
    await new Promise<void>((resolve) => {
      const cancel = this.clock.after(waitMs, resolve);
      void watcher.untilAcknowledged().then(cancel).then(resolve);
    });
    // A small snapshot never yields the event loop. If the next one began at once, a long queue of them
    // would keep the node from Raft's messages and from renewals for seconds.
    setImmediate(() => this.concurrencyLimits.snapshots.release(watcher.namespace));
  }

  private fail(watcher: Watcher, error: unknown): void {
    if (error instanceof PositionCompacted) return this.reset(watcher, 'POSITION_COMPACTED', error);
    if (error instanceof MetadError && error.code === 'NO_LEADER') {
      return this.reset(watcher, 'PARTITION_UNAVAILABLE');
    }
    this.logger.error({ err: error }, 'a watch failed unexpectedly');
    this.reset(watcher, 'SLOW_CONSUMER');
  }

  /** Ends a watch with a reset message that tells its consumer the reason. */
  reset(watcher: Watcher, reason: WatchResetReason, cause?: PositionCompacted): void {
    this.resets.set(reason, (this.resets.get(reason) ?? 0) + 1);
    // Report a position to resume from only if the client has received all messages so far. After a
    // lost connection, for example, this node cannot know which messages arrived.
    const available = RESUMABLE_REASONS.has(reason) ? this.positionOf(watcher) : null;
    this.finish(watcher, this.messages.reset(reason, available, cause));
  }

  private finish(watcher: Watcher, last: Uint8Array | null): void {
    if (!this.watchers.delete(watcher)) return;
    this.concurrencyLimits.watches.release(watcher.namespace);
    watcher.leaveQueue();
    this.hub.leave(watcher);
    this.source.release(watcher);
    watcher.end(last);
  }

  private onPartitions(): void {
    const { partitions, hub } = this;
    const before = this.incarnation;
    this.incarnation = partitions.incarnation();
    if (before === null || before === this.incarnation) hub.trackAll();
    else {
      for (const watcher of [...this.watchers]) this.reset(watcher, 'INCARNATION_CHANGED');
      hub.restart();
    }
  }
}

/** Returns the highest of the durations in whole milliseconds, or null if all are null. */
function highestOf(durations: readonly (number | null)[]): number | null {
  const known = durations.filter((ms) => ms !== null);
  return known.length === 0 ? null : Math.ceil(Math.max(...known));
}

const starting = (): MetadError =>
  new MetadError('NO_LEADER', "this node does not know the cluster's partitions yet; retry", {
    retryAfterMs: 250,
  });
