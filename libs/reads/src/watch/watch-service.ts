import { MetadError, parseWithSchema, requireValidName } from '@metad/contract';
import { modelAnswerSchema, resolveRequestNamespace } from '@metad/contract/requests';
import { delay, PeriodicTask } from '@metad/foundation';
import { BUILT_IN_DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import {
  parseWatchFilter,
  parseWatchFilterOptions,
  defaultsHashOf,
  limitWatchRequestToKind,
  omitEmptyWatchFields,
  partitionsForFilter,
  requireKindForDefaults,
  type WatchConsistency,
  type WatchFilter,
} from '@metad/kinds/queries';
import {
  ReaderRequests,
  resolveRegistration,
  type NamedReaders,
  type RegisteredModels,
} from '@metad/state-machine';
import { connectionTokenOf } from './connection-windows.js';
import type { InboxDelivery } from './inbox-delivery.js';
import type { SnapshotBarrier } from './snapshot-barrier.js';
import { WatchConfirmer } from './watch-confirmer.js';
import type {
  IncomingWatchRequest,
  WatchPartitionStatusSource,
  WatchPorts,
  WatchSink,
} from './watch-ports.js';
import {
  parseCloseWatchRequest,
  parseOpenWatchRequest,
  parseWatchStart,
  type OpenWatch,
  type WatchStartPosition,
} from './watch-request.js';
import type { WatchSessions } from './session/watch-sessions.js';
import type { Watcher } from './session/watcher.js';

const sweepMs = 1_000;
const heartbeatMs = 500;
/**
 * A node delays its reply to a ping by a random time up to this limit. Consumers take the first
 * reply, so the watches of a failed node would otherwise all move to the nearest node.
 */
const pingDelayMsMax = 20;
/** A node that is not current delays its reply by this much more, so that a current node wins. */
const stalePingDelayMs = 300;

export type WatchServicePorts = Pick<
  WatchPorts,
  'node' | 'usesTimers' | 'kinds' | 'inboxes' | 'clock'
> & { readonly snapshotBarrier: Pick<SnapshotBarrier, 'wait'> };

/** Opens and closes watches, for both NATS and HTTP clients. */
export class WatchService {
  private readonly watchConfirmer: WatchConfirmer;
  private readonly readerRequests: ReaderRequests;
  private readonly sweeps: PeriodicTask;
  private readonly heartbeats: PeriodicTask;

  constructor(
    private readonly ports: WatchServicePorts,
    private readonly sessions: WatchSessions,
    private readonly inboxDelivery: InboxDelivery,
    private readonly partitions: WatchPartitionStatusSource,
    private readonly readers: NamedReaders,
    private readonly models: RegisteredModels,
  ) {
    const { kinds, snapshotBarrier, clock } = ports;
    this.watchConfirmer = new WatchConfirmer(
      inboxDelivery,
      sessions,
      snapshotBarrier,
      partitions,
      clock,
      readers,
      (ms) => this.pause(ms),
    );
    this.readerRequests = new ReaderRequests(readers, inboxDelivery, partitions, kinds);
    this.sweeps = new PeriodicTask(clock, sweepMs, () => sessions.sweep());
    this.heartbeats = new PeriodicTask(clock, heartbeatMs, () => inboxDelivery.sendHeartbeats());
    kinds.known.onChange(() => sessions.resetAfterKindChange(kinds.known.now.registry));
  }

  start(): void {
    this.inboxDelivery.start();
    if (!this.ports.usesTimers) return;
    this.sweeps.start();
    this.heartbeats.start();
  }

  /**
   * Ends all watches and sends each client the position from which it can resume. Call this method
   * before the NATS connection closes.
   */
  stop(): void {
    void this.sweeps.stop();
    void this.heartbeats.stop();
    this.sessions.stop();
    this.inboxDelivery.stop();
  }

  /** Handles any request on a watch subject. */
  async openOrClose(incoming: IncomingWatchRequest): Promise<object> {
    const { namespace: inBody, ...given } = omitEmptyWatchFields(incoming.read().value);
    incoming.rejectRepeatedNames();
    const namespace = resolveRequestNamespace(incoming.names[0] ?? '', inBody);
    const request = limitWatchRequestToKind(given, incoming.names[1]);
    const scope = incoming.names.join('.');
    if (request['ping'] === true) return this.answerPing(namespace, request);
    if (request['confirm'] !== undefined) return this.watchConfirmer.confirm(scope, given);
    if (request['report'] !== undefined) return this.readerRequests.report(scope, given);
    if (request['answer'] !== undefined) return this.passAnswer(scope, given);
    if (request['unregister'] !== undefined)
      return this.readerRequests.unregister(namespace, request);
    if (request['wait'] !== undefined) return this.readerRequests.checkWait(namespace, request);
    const closing = parseCloseWatchRequest(request);
    if (closing === null) {
      const connection = connectionTokenOf(incoming.replySubject, request['inbox'], namespace);
      return this.ports.kinds.withRefresh(() =>
        this.openInbox(namespace, scope, request, connection),
      );
    }
    this.inboxDelivery.close(scope, closing.close, closing.inbox);
    return { closed: closing.close };
  }

  /**
   * Opens a watch that delivers its messages to the caller's sink. With `watchDefaults`, the watch is
   * reset when the defaults of its kind change. Throws MetadError.
   */
  open(
    namespace: string,
    filter: unknown,
    from: string,
    sink: WatchSink,
    consistency?: WatchConsistency,
    watchDefaults = false,
  ): Promise<Watcher> {
    return this.ports.kinds.withRefresh(async () => {
      requireValidName('namespace', namespace);
      const start = parseWatchStart(from, this.partitions.incarnation());
      const parsed = parseWatchFilter(namespace, filter, this.ports.kinds.known);
      await this.prepare(parsed, start, consistency);
      return this.openSession(parsed, start, sink, watchDefaults);
    });
  }

  /** Returns a watch's current position, or null while its snapshot is being sent. */
  positionOf(watcher: Watcher): string | null {
    return this.sessions.positionOf(watcher);
  }

  close(watcher: Watcher): void {
    this.sessions.close(watcher);
  }

  /** Takes an answer from an instance of a read model. */
  private passAnswer(scope: string, request: object): object {
    const { answer: watchId, inbox, token, result } = parseWithSchema(modelAnswerSchema, request);
    const model = this.inboxDelivery.find(scope, watchId, inbox)?.model;
    if (!model)
      throw new MetadError(
        'NOT_FOUND',
        "this node has no read model's watch with that id and inbox",
      );
    model.recordAnswer(token, result);
    return { watchId };
  }

  /** Reports the `staleMs` that a watch with `filter` and `without` would have on this node. */
  private async answerPing(
    namespace: string,
    { filter, without }: Readonly<Record<string, unknown>>,
  ): Promise<object> {
    const { node, kinds } = this.ports;
    let isCurrent = false;
    try {
      const options = parseWatchFilterOptions({ without });
      const parsed =
        filter === undefined ? null : parseWatchFilter(namespace, filter, kinds.known, options);
      if (parsed !== null) await this.sessions.refreshFreshness(parsed);
      const staleMs = this.sessions.staleMsOf(parsed);
      isCurrent = staleMs === null;
      return isCurrent ? { node } : { node, staleMs };
    } finally {
      // An error waits too, because a stale node rejects a filter on a kind that it has not learned.
      await this.pause(Math.random() * pingDelayMsMax + (isCurrent ? 0 : stalePingDelayMs));
    }
  }

  private async pause(ms: number): Promise<void> {
    if (this.ports.usesTimers) await delay(this.ports.clock, ms);
  }

  /** A watch that resumes takes no snapshot, and therefore needs no barrier and no leader. */
  private async prepare(
    filter: WatchFilter,
    from: WatchStartPosition,
    consistency: WatchConsistency,
  ): Promise<void> {
    await this.sessions.prepare(filter);
    if (from !== 'snapshot' || consistency !== 'linearizable') return;
    await this.ports.snapshotBarrier.wait(partitionsForFilter(filter, this.partitions), filter);
  }

  /** Chooses between the log and a snapshot, for a request that accepts both. */
  private async chooseStart({ filter, from, consistency }: OpenWatch): Promise<WatchStartPosition> {
    if (typeof from === 'string' || !this.sessions.prefersSnapshot(filter, from)) return from;
    try {
      if (consistency === 'linearizable')
        await this.ports.snapshotBarrier.wait(partitionsForFilter(filter, this.partitions), filter);
      return 'snapshot';
    } catch (error) {
      // The log can be read without a leader.
      if (error instanceof MetadError) return from;
      throw error;
    }
  }

  private openSession(
    filter: WatchFilter,
    from: WatchStartPosition,
    sink: WatchSink,
    watchDefaults: boolean,
  ): Watcher {
    if (watchDefaults) requireKindForDefaults(filter);
    // The kind may have changed while the request waited for the partitions.
    const rejection = filter.findRejection();
    if (rejection !== null) throw rejection.error;
    const watcher = this.sessions.open(filter, from, sink);
    if (watchDefaults)
      watcher.defaultsHash = defaultsHashOf(filter.kind, this.ports.kinds.known.now.registry);
    return watcher;
  }

  private async openInbox(
    namespace: string,
    scope: string,
    value: Readonly<Record<string, unknown>>,
    connection: string | null,
  ): Promise<object> {
    const { sessions, inboxDelivery, partitions, readers, models } = this;
    const { node, usesTimers, inboxes, kinds } = this.ports;
    const incarnation = partitions.incarnation();
    const request = parseOpenWatchRequest(
      namespace,
      value,
      incarnation,
      inboxes,
      (filter, options) => parseWatchFilter(namespace, filter, kinds.known, options),
    );
    const { watchId, filter, consistency, heartbeat, watchDefaults, reader, model } = request;
    const admission = reader && (await readers.admitCache(namespace, reader));
    const registration = model && resolveRegistration(namespace, model);
    if (registration) await models.admit(registration.namespace, registration.model);
    await this.prepare(filter, request.from, consistency);
    const from = request.orSnapshot ? await this.chooseStart(request) : request.from;
    const watcher = inboxDelivery.open(scope, { ...request, connection }, (sink) =>
      this.openSession(filter, from, sink, watchDefaults),
    );
    if (reader !== null) {
      watcher.named = readers.attach(namespace, reader, {
        isEnded: () => watcher.ended,
        requestReport: ({ indexes }) =>
          sessions.sendProgressAfter(watcher, indexes, { report: true }),
      });
    }
    if (registration) {
      watcher.model = models.attach(registration.namespace, registration.model, {
        isEnded: () => watcher.ended,
        send: (ask) => sessions.sendProgressAfter(watcher, null, { ask }),
      });
    }
    // A consumer that has left a failed node learns from `progress` that it is current again.
    if (heartbeat && (from === 'base' || typeof from !== 'string')) watcher.progressAt = -Infinity;
    // Return the start position, so that a client can resume without a gap even if it loses its
    // connection to this node before the first message. A watch that starts with a snapshot has no
    // position yet, and reports one after the snapshot.
    const position = sessions.positionOf(watcher);
    const declaration = this.declarationFor(filter);
    const applied = kinds.known.now.applied.find(({ kind }) => kind === filter.kind);
    const staleMs = sessions.staleMsOf(filter);
    watcher.isReportedStale = staleMs !== null;
    return {
      watchId,
      node,
      ...(heartbeat && usesTimers && { heartbeatMs }),
      ...(from !== request.from && { snapshot: true }),
      ...(position !== null && { position }),
      ...(staleMs !== null && { staleMs }),
      ...admission,
      ...(declaration && { declaration }),
      ...(applied && { kindGeneration: applied.generation }),
      ...(watcher.defaultsHash !== null && { defaultsHash: watcher.defaultsHash }),
    };
  }

  /**
   * Returns the declaration that a client needs to tell whether a changed record still matches a
   * filter. Clients already have the declarations of the built-in kinds.
   */
  private declarationFor({ kind, tests }: WatchFilter): KindDeclaration | undefined {
    if (kind === null || tests === null) return undefined;
    const declaration = this.ports.kinds.known.now.registry.kind(kind)?.declaration;
    return BUILT_IN_DECLARATIONS.some((builtIn) => builtIn === declaration)
      ? undefined
      : declaration;
  }
}
