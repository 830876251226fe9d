import { DEFAULT_API_LIMITS } from '@metad/contract';
import { readRequestBody } from '@metad/contract/requests';
import type { AppliedEntry } from '@metad/eventsourcing';
import { partitionsForFilter } from '@metad/kinds/queries';
import {
  SnapshotBarrier,
  WatchEngine,
  type WatchSessions,
  type NamespaceSlots,
} from '@metad/reads';
import type { WireConnection } from '@metad/wire';
import { createMemoryEntrySource } from './memory-entry-source.js';
import type { MemoryPartitions } from './memory-partitions.js';
import { createMemoryReaderPorts } from './memory-reader-ports.js';

const UNLIMITED: NamespaceSlots = {
  take: () => undefined,
  ask: (_namespace, granted) => {
    granted();
    return () => undefined;
  },
  release: () => undefined,
  isWanted: () => false,
};
const answerPrefix = 'acknowledge';

/** The value of `Watcher.progressAt` that makes a progress message due. */
const DUE = -Infinity;

/**
 * Runs a node's watches for `MemoryMetad`, without the node's periodic timers. Changes are sent while their
 * entry is applied, and progress messages whenever a consumer would otherwise wait for one.
 */
export class MemoryWatchHandler {
  private readonly engine: WatchEngine;
  private readonly sessions: WatchSessions;
  /** Not null while other requests wait for the watches. */
  private paused: Promise<void> | null = null;
  private isProgressScheduled = false;

  constructor(
    private readonly state: MemoryPartitions,
    connection: WireConnection,
  ) {
    this.engine = new WatchEngine({
      node: 'memory',
      usesTimers: false,
      directory: state.directory,
      kinds: { known: state, withRefresh: (work) => work() },
      source: createMemoryEntrySource(state),
      incarnationOrder: state.incarnationOrder,
      snapshotBarrier: new SnapshotBarrier(
        { reach: async () => undefined },
        { listIndex: async (partition) => state.readIndex(partition) },
        { isLocal: () => true, raiseHead: () => undefined },
      ),
      readerPorts: createMemoryReaderPorts(state),
      connection,
      inboxOptions: { subjectPrefix: 'metad.v1', answerPrefix, payloadBytesMax: () => Infinity },
      inboxes: { isClientInbox: () => true, describeAllowed: () => '' },
      slots: { watches: UNLIMITED, snapshots: UNLIMITED, replays: UNLIMITED },
      clock: state.lockClock,
      // An unexpected error fails the test that has met it.
      logger: {
        error: ({ err }) => void Promise.reject(new Error('a watch has failed', { cause: err })),
      },
      readRemembered: async (partition) => state.machine(partition).erasures(),
    });
    this.sessions = this.engine.sessions;
    this.engine.service.start();
    connection.subscribe(`${answerPrefix}.>`, { callback: () => this.scheduleProgress() });
    state.onApplied((entry) => this.dispatch(entry));
    state.onAvailabilityChanged(() => {
      for (const watcher of this.sessions.list()) watcher.progressAt = DUE;
      this.sendDueProgress();
    });
  }

  async answer(names: readonly string[], data: Uint8Array): Promise<object> {
    const body = readRequestBody(data, DEFAULT_API_LIMITS.requestBytesMax);
    const isOpening = 'watchId' in body.value;
    // A confirmation or a wait for readers would need a timer if it found a watch that is catching up.
    if (isOpening || this.sessions.list().some(({ catchingUp }) => catchingUp)) this.pause();
    if (!isOpening && this.paused) await this.paused;
    const request = {
      names,
      replySubject: '',
      read: () => body,
      rejectRepeatedNames: () => undefined,
    };
    const reply = await this.engine.answer(request);
    this.scheduleProgress();
    return reply;
  }

  /** Calls `work` once the watches that were requested earlier are open, so that a test need not wait for them. */
  afterOpening<Result>(work: () => Result): Result | Promise<Result> {
    return this.paused ? this.paused.then(work) : work();
  }

  /** Ends all watches, and with them their timers. */
  close(): void {
    this.engine.service.stop();
  }

  /**
   * Subscriptions compare their position with the end of the log. Their watches, which have no `filter.kind`,
   * therefore need a progress message after an entry without a matching change.
   */
  private dispatch(entry: AppliedEntry): void {
    const counts = this.sessions.list().map((one) => [one, one.flushAndCount()] as const);
    this.engine.hub.dispatch(entry);
    for (const [watcher, count] of counts) {
      const { filter } = watcher;
      if (watcher.flushAndCount() > count || filter.kind !== null) continue;
      if (!partitionsForFilter(filter, this.state).includes(entry.partition)) continue;
      watcher.progressAt = DUE;
      this.scheduleProgress();
    }
  }

  /** A tick that is requested in a promise callback follows all callbacks that become ready meanwhile. */
  private pause(): void {
    this.paused ??= new Promise((resolve) =>
      process.nextTick(() => {
        this.paused = null;
        resolve();
      }),
    );
  }

  private scheduleProgress(): void {
    if (this.isProgressScheduled) return;
    this.isProgressScheduled = true;
    process.nextTick(() => {
      this.isProgressScheduled = false;
      this.sendDueProgress();
    });
  }

  /** A watch that is behind or has no room waits for an acknowledgement, after which this method runs again. */
  private sendDueProgress(): void {
    for (const watcher of this.sessions.list()) {
      watcher.probeIfBlocked();
      if (watcher.progressAt === DUE && watcher.behind.size === 0)
        this.sessions.sendProgressAfter(watcher, null);
    }
  }
}
