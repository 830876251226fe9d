import {
  formatLogPosition,
  formatMultiPartitionPosition,
  validateLogPosition,
  DEFAULT_API_LIMITS,
  MetadError,
  parseLogPosition,
} from '@metad/contract';
import { resolveRequestNamespace, readRequestBody } from '@metad/contract/requests';
import {
  NamedReaders,
  parseWatchReader,
  ReaderRequests,
  toApiRecordBody,
  type KindScope,
  type NamedWatch,
  type Reader,
} from '@metad/state-machine';
import { formatIsoTime, type AppliedEntry } from '@metad/eventsourcing';
import type { PartitionId } from '@metad/foundation';
import {
  changeLeavesFilter,
  changeMatchesFilter,
  defaultsHashOf,
  limitWatchRequestToKind,
  omitEmptyWatchFields,
  parseWatchConsistency,
  parseWatchFilter,
  partitionsForFilter,
  recordMatchesFilter,
  requireKindForDefaults,
  type WatchFilter,
} from '@metad/kinds/queries';
import { presentEventRecord, withFieldDefaults } from '@metad/kinds/rules';
import type { WireConnection } from '../../wire/wire-connection.js';
import { MemoryInbox } from './memory-inbox.js';
import type { MemoryPartitions } from './memory-partitions.js';
import { createMemoryReaderPorts } from './memory-reader-ports.js';

/**
 * A server-side watch of the in-memory test cluster. It sends the record changes that match a
 * filter to a NATS inbox. Each message includes the log position of the previous matching change,
 * so that the client can detect gaps.
 */
class MemoryWatch {
  readonly previous = new Map<PartitionId, number>();
  /** The hash of the kind's defaults when the watch was opened. Null without `watchDefaults`. */
  defaultsHash: string | null = null;
  private isProgressDue = false;
  /** The number of messages sent, by which the client detects a lost one. */
  private messages = 0;

  constructor(
    private readonly partitions: MemoryPartitions,
    readonly filter: WatchFilter,
    private readonly deliver: (message: object) => void,
  ) {
    for (const partition of partitionsForFilter(filter, partitions)) {
      this.previous.set(partition, partitions.machine(partition).appliedIndex());
    }
  }

  /** Returns the watch's log position, covering every partition that can hold matching records. */
  position(): string {
    return formatMultiPartitionPosition(this.partitions.incarnation, this.previous);
  }

  snapshot(): void {
    const { partitions: state, filter } = this;
    for (const [partition, index] of this.previous) {
      const { records, kinds } = state.machine(partition);
      for (const record of records.records(filter.kind, filter.namespace)) {
        if (filter.id !== null && record.key !== filter.id) continue;
        if (!recordMatchesFilter(filter, record)) continue;
        const position = formatLogPosition(state.incarnation, partition, index);
        const body = toApiRecordBody(withFieldDefaults(record, kinds.registry));
        this.send({ event: 'snapshot', record: body, position });
      }
    }
    this.send({ event: 'snapshot-end', position: this.position(), messages: this.messages });
  }

  /**
   * Replays past record changes to the watcher. `indexes` gives, per partition, the log index after
   * which the replay starts. A partition that is missing from `indexes` is replayed from its first
   * entry if `indexes` has several partitions, and is not replayed otherwise.
   */
  replay(indexes: ReadonlyMap<PartitionId, number>): void {
    for (const [partition, now] of this.previous) {
      const from = indexes.get(partition) ?? (indexes.size > 1 ? 0 : now);
      this.previous.set(partition, from);
      for (const entry of this.partitions.after(partition, from)) this.sendChanges(entry);
    }
  }

  sendChanges(entry: AppliedEntry): void {
    const { partition, index, time, commandId, actor, provedBy, reason } = entry;
    const { incarnation } = this.partitions;
    const passing = entry.changes.filter((change) => changeMatchesFilter(this.filter, change));
    if (passing.length === 0 && this.previous.has(partition)) this.scheduleProgress();
    for (const [at, change] of passing.entries()) {
      const { type, data, kind, namespace, key } = change;
      const { registry } = this.partitions.machine(partition).kinds;
      const [before, after] = [change.before, change.after].map(
        (record) => record && presentEventRecord(record, registry),
      );
      const computed = { record: after?.computed, before: before?.computed };
      const previous = this.previous.get(partition) ?? 0;
      this.previous.set(partition, index);
      this.send({
        event: 'change',
        kind,
        namespace,
        id: key,
        type,
        data,
        ...(before && { before: toApiRecordBody(before.record) }),
        record: after && toApiRecordBody(after.record),
        ...((computed.record ?? computed.before) && { computed }),
        position: formatLogPosition(incarnation, partition, index),
        time: formatIsoTime(time),
        commandId,
        actor,
        ...(provedBy !== null && { provedBy }),
        ...(reason !== null && { reason }),
        previous: formatLogPosition(incarnation, partition, previous),
        ...(at > 0 && { ordinal: at }),
        ...(at < passing.length - 1 && { more: true }),
        ...(changeLeavesFilter(this.filter, change) && { left: true }),
      });
    }
  }

  /**
   * Sends a progress message, which advances the consumer's position past entries without a
   * matching change. A node sends one every few seconds, but this clock advances only when a test
   * advances it. Only watches of all kinds need the message, because subscriptions use them and
   * compare their position with the end of the log.
   */
  private scheduleProgress(): void {
    if (this.isProgressDue || this.filter.kind !== null) return;
    this.isProgressDue = true;
    void Promise.resolve().then(() => {
      this.isProgressDue = false;
      this.sendProgress();
    });
  }

  sendProgress(purpose?: { confirmed: string } | { report: true }): void {
    for (const partition of this.previous.keys())
      this.previous.set(partition, this.partitions.machine(partition).appliedIndex());
    this.send({
      event: 'progress',
      position: this.position(),
      messages: this.messages,
      ...purpose,
    });
  }

  /** The consumer closes the watch when it receives the reset. */
  resetIfDefaultsChanged(): void {
    if (this.defaultsHash === null) return;
    if (defaultsHashOf(this.filter.kind, this.partitions.now.registry) === this.defaultsHash)
      return;
    this.defaultsHash = null;
    this.send({ event: 'reset', reason: 'DEFAULTS_CHANGED', available: null });
  }

  private send(message: object): void {
    this.messages += 1;
    this.deliver(message);
  }
}

interface OpenRequest {
  readonly namespace: string;
  readonly watchId: string;
  readonly inbox: string;
  readonly filter: WatchFilter;
  readonly from: string | undefined;
  /** The indexes after which the watch resumes, or null if `from` is not a position. */
  readonly indexes: ReadonlyMap<PartitionId, number> | null;
  readonly watchDefaults: boolean;
  readonly reader: Reader | null;
}

interface OpenWatch {
  readonly watch: MemoryWatch;
  readonly named: NamedWatch | null;
  close(): void;
}

/** Answers the requests on the watch subjects of `MemoryMetad`. */
export class MemoryWatchHandler {
  private readonly open = new Map<string, OpenWatch>();
  private readonly readers: NamedReaders;
  private readonly readerRequests: ReaderRequests;

  constructor(
    private readonly partitions: MemoryPartitions,
    private readonly connection: WireConnection,
  ) {
    this.readers = new NamedReaders(
      createMemoryReaderPorts(partitions, (scope) => this.countWatches(scope)),
    );
    this.readerRequests = new ReaderRequests(
      this.readers,
      { find: (_scope, watchId) => this.open.get(watchId) },
      { incarnation: () => partitions.incarnation, partitions: () => partitions.partitions() },
      { known: partitions, withRefresh: (work) => work() },
    );
    partitions.onKindsChanged(() => {
      for (const { watch } of this.open.values()) watch.resetIfDefaultsChanged();
    });
  }

  /** Throws the same MetadError as a real node would for an invalid request. */
  take([sentTo = '', kind]: readonly string[], data: Uint8Array): object {
    const { readerRequests } = this;
    const body = readRequestBody(data, DEFAULT_API_LIMITS.requestBytesMax).value;
    const { namespace: inBody, ...given } = omitEmptyWatchFields(body);
    const value = limitWatchRequestToKind(given, kind);
    const namespace = resolveRequestNamespace(sentTo, inBody);
    if (value['ping'] === true) return { node: 'memory' };
    if (typeof value['confirm'] === 'string') return this.confirm(value['confirm'], value['token']);
    if (value['report'] !== undefined) return readerRequests.report(namespace, given);
    if (value['unregister'] !== undefined) return readerRequests.unregister(namespace, value);
    if (value['wait'] !== undefined) return readerRequests.checkWait(namespace, value);
    if (value['close'] !== undefined) return this.close(value['close'] as string);
    const request = this.parseOpenRequest(namespace, value);
    if (request.reader === null) return this.start(request);
    return this.readers
      .admit(namespace, request.reader)
      .then(() => this.partitions.afterOpenParts(() => this.start(request)));
  }

  private parseOpenRequest(
    namespace: string,
    value: Readonly<Record<string, unknown>>,
  ): OpenRequest {
    const { partitions: state } = this;
    const { watchId = '', from, inbox = '' } = value as Readonly<Record<string, string>>;
    // Every snapshot is linearizable here, because each partition has only one replica.
    parseWatchConsistency(value['consistency']);
    const isBeginning = from === 'now' || from === 'snapshot' || from === undefined;
    const history = { incarnation: state.incarnation, partitions: state.partitions() };
    const indexes = isBeginning
      ? null
      : validateLogPosition(history, parseLogPosition(from, 'from'), 'from');
    const filter = parseWatchFilter(namespace, value['filter'], state);
    const watchDefaults = value['watchDefaults'] === true;
    if (watchDefaults) requireKindForDefaults(filter);
    const reader = parseWatchReader(value, filter);
    return { namespace, watchId, inbox, filter, from, indexes, watchDefaults, reader };
  }

  private start(request: OpenRequest): object {
    const { partitions: state } = this;
    const { namespace, watchId, inbox, filter, from, indexes, watchDefaults, reader } = request;
    const memoryInbox = new MemoryInbox(this.connection, inbox, () => this.close(watchId));
    const watch = new MemoryWatch(state, filter, (message) => memoryInbox.send(message));
    if (watchDefaults) watch.defaultsHash = defaultsHashOf(filter.kind, state.now.registry);
    const position = watch.position();
    if (indexes !== null) watch.replay(indexes);
    // A consumer that resumes learns from `progress` that it has caught up.
    if (indexes !== null && filter.kind !== null) watch.sendProgress();
    if (from === 'snapshot') watch.snapshot();
    const stopListening = state.onApplied((entry) => watch.sendChanges(entry));
    const isEnded = (): boolean => !this.open.has(watchId);
    const requestReport = (): boolean => {
      watch.sendProgress({ report: true });
      return true;
    };
    this.open.set(watchId, {
      watch,
      named: reader && this.readers.attach(namespace, reader, { isEnded, requestReport }),
      close: () => {
        stopListening();
        memoryInbox.close();
      },
    });
    const applied = state.now.applied.find(({ kind }) => kind === filter.kind);
    return {
      watchId,
      node: 'memory',
      ...(applied && { kindGeneration: applied.generation }),
      ...(watch.defaultsHash !== null && { defaultsHash: watch.defaultsHash }),
      ...(indexes === null && from !== 'snapshot' && { position }),
    };
  }

  private close(watchId: string): object {
    this.open.get(watchId)?.close();
    this.open.delete(watchId);
    return { closed: watchId };
  }

  /**
   * Confirms at once, because a watch here is sent each change when it is applied, and a reader stays
   * registered while its watch is open.
   */
  private confirm(watchId: string, token: unknown): object {
    const open = this.open.get(watchId);
    if (open === undefined)
      throw new MetadError('NOT_FOUND', 'there is no open watch with that id');
    open.watch.sendProgress({ confirmed: String(token) });
    return { watchId };
  }

  private countWatches({ namespace, kind }: KindScope): number {
    const isOfKind = ({ watch: { filter } }: OpenWatch): boolean =>
      (filter.namespace ?? namespace) === namespace && (filter.kind ?? kind) === kind;
    return [...this.open.values()].filter(isOfKind).length;
  }
}
