import { DEFAULT_API_LIMITS } from '@metad/contract';
import { readRequestBody } from '@metad/contract/requests';
import type { AppliedEntry } from '@metad/eventsourcing';
import { partitionsForFilter } from '@metad/kinds/queries';
import {
  ErasureTracker,
  InboxDelivery,
  LocalRecordReader,
  ModelInquiries,
  PartitionProber,
  SnapshotBarrier,
  WatchHub,
  WatchMessageEncoder,
  WatchRequestRouter,
  WatchService,
  WatchSessions,
  type ErrorLogger,
  type HistoryPorts,
  type InboxConnection,
  type NamespaceSlots,
} from '@metad/reads';
import { NamedReaders, RegisteredModels } from '@metad/state-machine';
import { systemClock } from '../../wire/system-clock.js';
import type { WireConnection } from '../../wire/wire-connection.js';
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
const SLOTS = { watches: UNLIMITED, snapshots: UNLIMITED, replays: UNLIMITED };
const NO_DELAYS = { heartbeatMs: null, collectMs: 0, pingDelayMsMax: 0, stalePingDelayMs: 0 };
/** An unexpected error fails the test that has met it. */
const LOGGER: ErrorLogger = { error: ({ err }) => void Promise.reject(err as Error) };

/** The value of `Watcher.progressAt` that makes a progress message due. */
const DUE = -Infinity;

/**
 * Runs a node's watches for `MemoryMetad`, without the node's periodic timers. Changes are sent while their
 * entry is applied, and progress messages whenever a consumer would otherwise wait for one.
 */
export class MemoryWatchHandler {
  private readonly hub: WatchHub;
  private readonly sessions: WatchSessions;
  private readonly router: WatchRequestRouter;
  private isProgressScheduled = false;

  constructor(
    private readonly state: MemoryPartitions,
    connection: WireConnection,
  ) {
    const { directory } = state;
    const source = createMemoryEntrySource(state);
    const records = new LocalRecordReader(source, directory, state);
    const history: HistoryPorts = {
      directory,
      records,
      source,
      order: state.incarnationOrder,
      clock: state.lockClock,
      readRemembered: async (partition) => state.machine(partition).erasures(),
    };
    const messages = new WatchMessageEncoder(records);
    const erasures = new ErasureTracker(history);
    this.hub = new WatchHub(source, records, messages, LOGGER);
    const sessions = new WatchSessions(
      this.hub,
      source,
      records,
      records,
      erasures,
      messages,
      SLOTS,
      systemClock,
      LOGGER,
    );
    const snapshotBarrier = new SnapshotBarrier(
      { reach: async () => undefined },
      { listIndex: async (partition) => state.readIndex(partition) },
      { isLocal: () => true, raiseHead: () => undefined },
    );
    const options = {
      subjectPrefix: 'metad.v1',
      answerPrefix: 'acknowledge',
      payloadBytesMax: () => Infinity,
    };
    const inboxDelivery = new InboxDelivery(
      this.observeAcknowledgements(connection),
      options,
      sessions,
    );
    const readerPorts = createMemoryReaderPorts(state, ({ namespace, kind }) =>
      sessions.countOfKind(namespace, kind),
    );
    const readers = new NamedReaders(readerPorts);
    const service = new WatchService(
      {
        node: 'memory',
        sessions,
        inboxDelivery,
        inboxes: { isClientInbox: () => true, describeAllowed: () => '' },
        partitions: records,
        kinds: { known: state, withRefresh: (work) => work() },
        snapshotBarrier,
        readers,
        models: new RegisteredModels(readerPorts, readers),
        clock: systemClock,
      },
      NO_DELAYS,
    );
    const prober = new PartitionProber(directory, state, snapshotBarrier);
    this.sessions = sessions;
    this.router = new WatchRequestRouter(service, new ModelInquiries(history), prober);
    inboxDelivery.start();
    state.onApplied((entry) => this.dispatch(entry));
    state.onAvailabilityChanged(() => {
      for (const watcher of sessions.list()) watcher.progressAt = DUE;
      this.sendDueProgress();
    });
  }

  async answer(names: readonly string[], data: Uint8Array): Promise<object> {
    const body = readRequestBody(data, DEFAULT_API_LIMITS.requestBytesMax);
    // A confirmation or a wait for readers needs a timer if it finds a watch that is catching up.
    if (this.sessions.list().some(({ catchingUp }) => catchingUp)) await afterPendingPromises();
    const request = {
      names,
      replySubject: '',
      read: () => body,
      rejectRepeatedNames: () => undefined,
    };
    const reply = await this.router.answer(request);
    this.scheduleProgress();
    return reply;
  }

  /** Ends all watches, and with them their timers. */
  close(): void {
    this.sessions.stop();
  }

  /**
   * Subscriptions compare their position with the end of the log. Their watches, which have no `filter.kind`,
   * therefore need a progress message after an entry without a matching change.
   */
  private dispatch(entry: AppliedEntry): void {
    const counts = this.sessions.list().map((one) => [one, one.flushAndCount()] as const);
    this.hub.dispatch(entry);
    for (const [watcher, count] of counts) {
      const { filter } = watcher;
      if (watcher.flushAndCount() > count || filter.kind !== null) continue;
      if (!partitionsForFilter(filter, this.state).includes(entry.partition)) continue;
      watcher.progressAt = DUE;
      this.scheduleProgress();
    }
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

  private observeAcknowledgements(connection: WireConnection): InboxConnection {
    return {
      publish: (subject, payload, options) => connection.publish(subject, payload, options),
      subscribe: (subject, { callback }) =>
        connection.subscribe(subject, {
          callback: (error, message) => {
            callback(error, message);
            this.scheduleProgress();
          },
        }),
      status: () => connection.status(),
      isClosed: () => connection.isClosed(),
    };
  }
}

/** A tick that is requested in a promise callback follows all callbacks that become ready meanwhile. */
const afterPendingPromises = (): Promise<void> =>
  new Promise((resolve) => process.nextTick(resolve));
