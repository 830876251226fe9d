import { randomUUID } from 'node:crypto';
import { MetadError } from '@metad/contract';
import type { AppliedEntry, StoredRecord } from '@metad/eventsourcing';
import {
  asLogIndex,
  TransferWindows,
  type Clock,
  type LogIndex,
  type PartitionId,
} from '@metad/foundation';
import {
  isExemptFromHorizon,
  partitionUnavailableError,
  type ChangeSelection,
  type LogReader,
  type PartitionImage,
  type RetentionHorizon,
} from '@metad/reads';
import { NO_HORIZON } from '../replay-ports.js';
import type { ReplicaAccess } from '../replica-ports.js';
import { RemoteBatchCache } from './remote-batch-cache.js';
import { reportSilenceMsMax } from './protocol.js';
import type { EntryBatch, EntryRequest, ImageHeader, ImageRequest } from './protocol.js';
import { ReplicaChooser } from './replica-chooser.js';
import { fetchLines, parseLine } from './stream-client.js';

/** What this node has learned about a partition's log. The head and the horizon only grow. */
interface KnownLog {
  head: LogIndex;
  horizon: RetentionHorizon;
  /** The lowest position that the replica that answered last could serve without a replay. */
  buffered: LogIndex;
}

/** What the replicas have last reported about a partition's freshness. Times are monotonic. */
export interface FreshnessReport {
  readonly receivedAt: number;
  /** The known head covers every entry that was committed before this time. */
  readonly currentAt: number;
  readonly isStale: boolean;
}

/** A reader on this node, as the replicas that serve it know it. */
interface ReaderSession {
  readonly id: string;
  /** The node that last served the reader in each partition, and may have cached its replay. */
  readonly nodes: Map<PartitionId, string>;
}

/**
 * Reads the entries and records of partitions from replicas on other nodes. Applied entries are
 * the same on every replica and are addressed by index, so a reader can change replicas between
 * any two reads without a gap or a repetition.
 */
export class RemoteEntrySource {
  readonly chooser: ReplicaChooser;
  private readonly cache: RemoteBatchCache;
  private readonly windows: TransferWindows;
  private readonly logs = new Map<PartitionId, KnownLog>();
  private readonly reports = new Map<PartitionId, FreshnessReport>();
  private readonly sessions = new WeakMap<LogReader, ReaderSession>();

  constructor(
    private readonly access: ReplicaAccess,
    private readonly clock: Clock,
    /** Called when a partition's head has grown or has become known. */
    private readonly onAdvance: (partition: PartitionId) => void,
  ) {
    this.chooser = new ReplicaChooser(access, clock);
    this.cache = new RemoteBatchCache(clock);
    this.windows = new TransferWindows(clock);
  }

  head(partition: PartitionId): LogIndex {
    return this.logs.get(partition)?.head ?? asLogIndex(0);
  }

  horizon(partition: PartitionId): RetentionHorizon {
    return this.logs.get(partition)?.horizon ?? NO_HORIZON;
  }

  isReplayed(partition: PartitionId, after: LogIndex): boolean {
    return after < (this.logs.get(partition)?.buffered ?? 0);
  }

  reportOf(partition: PartitionId): FreshnessReport | undefined {
    return this.reports.get(partition);
  }

  /** Raises a partition's known head and horizon. */
  learn(partition: PartitionId, head: LogIndex, horizon: RetentionHorizon): KnownLog {
    const log = this.logs.get(partition) ?? { head, horizon, buffered: asLogIndex(0) };
    if (head > log.head || !this.logs.has(partition)) this.onAdvance(partition);
    if (head > log.head) log.head = head;
    if (horizon.index > log.horizon.index) log.horizon = horizon;
    this.logs.set(partition, log);
    return log;
  }

  /** Fetches the heads and horizons of partitions, with one request per node unless one fails. */
  async refresh(partitions: readonly PartitionId[]): Promise<void> {
    const byNode = new Map<string | undefined, PartitionId[]>();
    for (const partition of partitions) {
      const [node] = this.chooser.candidates(partition);
      byNode.set(node, [...(byNode.get(node) ?? []), partition]);
    }
    await Promise.all(
      Array.from(byNode, async ([node, wanted]) => {
        const served = node === undefined ? [] : await this.tryHeads(node, wanted);
        const missing = wanted.filter((partition) => !served.includes(partition));
        await Promise.all(missing.map((partition) => this.refreshFromAny(partition)));
      }),
    );
  }

  /** Returns fetched entries after `after`, or null if a replica must be asked. */
  readCached(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
    reader?: LogReader,
  ): readonly AppliedEntry[] | null {
    // Only a replica can tell whether a reader before the horizon has missed an event.
    if (after < this.horizon(partition).index && !isExemptFromHorizon(reader)) return null;
    return this.cache.read(partition, after, entriesMax, reader?.selection ?? null);
  }

  /** Asks a replica for entries. The result is never empty if `after` is before the known head. */
  read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
    reader?: LogReader,
  ): Promise<readonly AppliedEntry[]> {
    const session = reader && this.sessionOf(reader);
    const selection = reader?.selection ?? null;
    const request: EntryRequest = {
      type: 'read',
      partition,
      after,
      entriesMax,
      selection,
      reader: session
        ? {
            id: session.id,
            readerType: reader.readerType,
            mayReadBeforeHorizon: isExemptFromHorizon(reader),
          }
        : null,
    };
    const attempt = async (node: string): Promise<readonly AppliedEntry[]> => {
      const hasEntries = after < this.head(partition);
      const [batch] = await this.fetchBatches(node, request, () => selection);
      if (batch === undefined || (hasEntries && batch.entries.length === 0)) {
        throw partitionUnavailableError(partition, `node ${node} lags behind index ${after + 1}`);
      }
      session?.nodes.set(partition, node);
      return batch.entries.slice(0, entriesMax);
    };
    return this.chooser.askAny(partition, attempt, session?.nodes.get(partition));
  }

  lowestCursor(partition: PartitionId): Promise<LogIndex> {
    return this.chooser.askAny(partition, async (node) => {
      const request = { type: 'lowestCursor', partition } as const;
      for await (const line of fetchLines(this.access, this.windows.of(node), node, request))
        return parseLine(line);
      throw partitionUnavailableError(partition, `node ${node} sent an empty answer`);
    });
  }

  /** Opens an image on a replica. Further pages are fetched while the records are iterated. */
  image(request: ImageRequest): Promise<PartitionImage | null> {
    const { partition } = request;
    // Like those of a local replica, the current records are never older than the head.
    const minimumIndex = request.type === 'currentRecords' ? this.head(partition) : 0;
    return this.chooser.askAny(partition, async (node) => {
      const lines = fetchLines(this.access, this.windows.of(node), node, request);
      const close = (): void => void lines.return();
      try {
        const first = await lines.next();
        if (first.done) throw partitionUnavailableError(partition, `node ${node} sent no image`);
        const header = parseLine<ImageHeader | null>(first.value);
        if (header === null) return null;
        const { index, term, time, horizon, kinds } = header;
        if (index < minimumIndex) {
          throw partitionUnavailableError(
            partition,
            `node ${node} lags behind index ${minimumIndex}`,
          );
        }
        await this.access.awaitKinds(kinds);
        this.learn(partition, index, horizon);
        return { index, term, time, records: this.recordsOf(partition, node, lines), close };
      } catch (error) {
        close();
        throw error;
      }
    });
  }

  /**
   * Sends a request whose answer consists of batches, records what they say about the logs, and
   * caches their entries. `selectionOf` returns the selection that was sent for a partition.
   */
  async fetchBatches(
    node: string,
    request: EntryRequest,
    selectionOf: (partition: PartitionId) => ChangeSelection | null,
  ): Promise<EntryBatch[]> {
    const batches: EntryBatch[] = [];
    for await (const line of fetchLines(this.access, this.windows.of(node), node, request)) {
      const batch = parseLine<EntryBatch>(line);
      const { partition, after, entries } = batch;
      // A watch filter matches the changes of a new kind only once this node knows that kind.
      await this.access.awaitKinds(batch.kinds);
      // A read that starts before the horizon may have skipped entries, so it is not cached.
      if (after >= batch.horizon.index) {
        const selection = selectionOf(partition);
        this.cache.add({ partition, after, entries, selection, bytes: line.length });
      }
      this.learn(partition, batch.head, batch.horizon).buffered = batch.buffered;
      this.recordFreshness(batch);
      if (!batch.hasLeader || batch.freshness.isStale) this.chooser.noteFailure(node, partition);
      batches.push(batch);
    }
    return batches;
  }

  stop(): void {
    this.cache.clear();
  }

  private recordFreshness({ partition, freshness }: EntryBatch): void {
    const now = this.clock.monotonic();
    const previous = this.reports.get(partition);
    const currentAt = Math.max(previous?.currentAt ?? -Infinity, now - freshness.ageMs);
    // A stale replica does not refute what a current one has reported a moment ago.
    const isRefuted = previous?.isStale === false && now - currentAt <= reportSilenceMsMax;
    const isStale = !isRefuted && freshness.isStale;
    this.reports.set(partition, { receivedAt: now, currentAt, isStale });
  }

  private async *recordsOf(
    partition: PartitionId,
    node: string,
    lines: AsyncIterable<string>,
  ): AsyncGenerator<StoredRecord> {
    try {
      for await (const line of lines) yield parseLine<StoredRecord>(line);
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      this.chooser.noteFailure(node, partition);
      throw partitionUnavailableError(partition, `its records were cut off (${error.message})`);
    }
  }

  /** Asks one node for the heads of partitions, and returns the partitions that the node serves. */
  private async heads(node: string, partitions: PartitionId[]): Promise<PartitionId[]> {
    const batches = await this.fetchBatches(node, { type: 'heads', partitions }, () => null);
    return batches.map(({ partition }) => partition);
  }

  private async tryHeads(node: string, partitions: PartitionId[]): Promise<PartitionId[]> {
    try {
      return await this.heads(node, partitions);
    } catch (error) {
      if (!(error instanceof MetadError)) throw error;
      this.chooser.noteFailure(node);
      return [];
    }
  }

  private refreshFromAny(partition: PartitionId): Promise<void> {
    return this.chooser.askAny(partition, async (node) => {
      if ((await this.heads(node, [partition])).length > 0) return;
      throw partitionUnavailableError(partition, `node ${node} has no replica`);
    });
  }

  private sessionOf(reader: LogReader): ReaderSession {
    // A replica treats readers with the same owner, such as the pages of one `Catchup`, as one
    // reader.
    const session = this.sessions.get(reader) ?? {
      id: reader.replayOwner ? `${reader.readerType} ${reader.replayOwner}` : randomUUID(),
      nodes: new Map(),
    };
    this.sessions.set(reader, session);
    return session;
  }
}
