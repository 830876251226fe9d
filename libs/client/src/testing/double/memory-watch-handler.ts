import {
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
  type KindScope,
  type NamedWatch,
  type Reader,
} from '@metad/state-machine';
import type { PartitionId } from '@metad/foundation';
import {
  checkProbeRequest,
  createProbeReply,
  defaultsHashOf,
  filterCoversKind,
  isReplayWatch,
  limitWatchRequestToKind,
  omitEmptyWatchFields,
  parseWatchConsistency,
  parseWatchFilter,
  parseWatchFilterOptions,
  partitionsForFilter,
  requireCoveredPartition,
  requireKindForDefaults,
  type WatchFilter,
} from '@metad/kinds/queries';
import type { WireConnection } from '@metad/wire';
import { MemoryInbox } from './memory-inbox.js';
import {
  answerCountRequest,
  answerDefaultsRequest,
  answerLineageRequest,
} from './memory-inquiries.js';
import type { MemoryPartitions } from './memory-partitions.js';
import { createMemoryReaderPorts } from './memory-reader-ports.js';
import { MemoryWatch } from './memory-watch.js';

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
      for (const { watch } of this.open.values()) watch.resetAfterKindChange();
    });
    partitions.onAvailabilityChanged(() => {
      for (const { watch } of this.open.values()) watch.sendProgress();
    });
    partitions.onRestore(() => {
      for (const { watch } of this.open.values()) watch.reset('INCARNATION_CHANGED');
    });
  }

  /** Throws the same MetadError as a real node would for an invalid request. */
  take([sentTo = '', kind]: readonly string[], data: Uint8Array): object {
    const { readerRequests } = this;
    const body = readRequestBody(data, DEFAULT_API_LIMITS.requestBytesMax).value;
    const { namespace: inBody, ...given } = omitEmptyWatchFields(body);
    const value = limitWatchRequestToKind(given, kind);
    const namespace = resolveRequestNamespace(sentTo, inBody);
    if (value['ping'] === true) return this.answerPing(namespace, value);
    if (value['probe'] === true) return this.answerProbe(namespace, given);
    if (typeof value['confirm'] === 'string') return this.confirm(value['confirm'], value['token']);
    if (value['report'] !== undefined) return readerRequests.report(namespace, given);
    if (value['unregister'] !== undefined) return readerRequests.unregister(namespace, value);
    if (value['wait'] !== undefined) return readerRequests.checkWait(namespace, value);
    if (value['lineage'] !== undefined)
      return answerLineageRequest(this.partitions, namespace, value);
    if (value['defaults'] !== undefined) return answerDefaultsRequest(this.partitions, value);
    if (value['count'] !== undefined) return answerCountRequest(this.partitions, namespace, value);
    if (value['close'] !== undefined) return this.close(value['close'] as string);
    const request = this.parseOpenRequest(namespace, value);
    if (request.reader === null) return this.start(request);
    return this.readers.admitCache(namespace, request.reader).then(async (admission) => ({
      ...(await this.partitions.afterOpenParts(() => this.start(request))),
      ...admission,
    }));
  }

  private answerPing(
    namespace: string,
    { filter, without }: Readonly<Record<string, unknown>>,
  ): object {
    const { partitions: state } = this;
    const options = parseWatchFilterOptions({ without });
    const covered =
      filter === undefined
        ? state.partitions()
        : partitionsForFilter(parseWatchFilter(namespace, filter, state, options), state);
    return { node: 'memory', ...state.describeStaleness(covered) };
  }

  private answerProbe(namespace: string, request: object): object {
    const { partitions: state } = this;
    checkProbeRequest(request);
    const covered = partitionsForFilter(parseWatchFilter(namespace, {}, state), state);
    return createProbeReply(namespace, state.findUnavailable(covered), state.map);
  }

  private parseOpenRequest(
    namespace: string,
    value: Readonly<Record<string, unknown>>,
  ): OpenRequest {
    const { partitions: state } = this;
    const { watchId = '', from, inbox = '' } = value as Readonly<Record<string, string>>;
    const consistency = parseWatchConsistency(value['consistency']);
    const isBeginning =
      from === 'now' || from === 'snapshot' || from === 'base' || from === undefined;
    const history = { incarnation: state.incarnation, partitions: state.partitions() };
    const indexes = isBeginning
      ? null
      : validateLogPosition(history, parseLogPosition(from, 'from'), 'from');
    const filter = parseWatchFilter(
      namespace,
      value['filter'],
      state,
      parseWatchFilterOptions(value),
    );
    const watchDefaults = value['watchDefaults'] === true;
    if (watchDefaults) requireKindForDefaults(filter);
    const reader = parseWatchReader(value, filter);
    requireCoveredPartition(filter, state);
    if (from === 'snapshot' && consistency === 'linearizable')
      state.requireLeaders(partitionsForFilter(filter, state));
    return { namespace, watchId, inbox, filter, from, indexes, watchDefaults, reader };
  }

  private start(request: OpenRequest): object {
    const { partitions: state } = this;
    const { namespace, watchId, inbox, filter, from, indexes, watchDefaults, reader } = request;
    const memoryInbox = new MemoryInbox(this.connection, inbox, () => this.close(watchId));
    const watch = new MemoryWatch(state, filter, (message) => memoryInbox.send(message));
    if (watchDefaults) watch.defaultsHash = defaultsHashOf(filter.kind, state.now.registry);
    if (indexes !== null) watch.rewind(indexes);
    const position = watch.position();
    if (from === 'snapshot') watch.snapshot();
    if (from === 'base') watch.base();
    const isReplay = isReplayWatch(filter, from);
    if (indexes !== null || from === 'base') {
      watch.replay();
      // A consumer learns from `progress` that it has caught up.
      if (filter.kind !== null || isReplay) watch.sendProgress();
    }
    const hasPosition = from !== 'snapshot' && from !== 'base';
    const stopListening = state.onApplied((entry) => watch.sendEntry(entry));
    const isEnded = (): boolean => watch.hasEnded || !this.open.has(watchId);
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
      ...(hasPosition && { position }),
      ...state.describeStaleness(watch.previous.keys()),
    };
  }

  private close(watchId: string): object {
    this.open.get(watchId)?.close();
    this.open.delete(watchId);
    return { closed: watchId };
  }

  /** Needs no barrier, because a watch here is sent each change when it is applied. */
  private confirm(watchId: string, token: unknown): object {
    const open = this.open.get(watchId);
    if (open === undefined || open.watch.hasEnded)
      throw new MetadError('NOT_FOUND', 'there is no open watch with that id');
    this.partitions.requireLeaders(open.watch.previous.keys());
    const send = (): object => {
      open.watch.sendProgress({ confirmed: String(token) });
      return { watchId };
    };
    const { named } = open;
    return named ? this.readers.register(named.namespace, named.reader).then(send) : send();
  }

  private countWatches({ namespace, kind }: KindScope): number {
    const isOfKind = ({ watch }: OpenWatch): boolean =>
      filterCoversKind(watch.filter, namespace, kind);
    return [...this.open.values()].filter(isOfKind).length;
  }
}
