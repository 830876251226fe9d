import type { AppliedEntry } from '@metad/eventsourcing';
import type { Clock, LogIndex, PartitionId } from '@metad/foundation';
import {
  selectChanges,
  withoutChanges,
  PositionCompacted,
  partitionUnavailableError,
  type ChangeSelection,
  type LogReader,
  type PartitionImage,
} from '@metad/reads';
import type { LocalEntrySource } from '../local-entry-source.js';
import type { ReplicaAccess } from '../replica-ports.js';
import { PeerReaders } from './peer-readers.js';
import { pollWaitMs } from './protocol.js';
import type {
  CompactedAnswer,
  EntryBatch,
  EntryRequest,
  ImageHeader,
  ImageRequest,
  RequestOf,
} from './protocol.js';
import { SlotQueue } from './slot-queue.js';

/** Maximum number of entries that one read or poll examines in a partition. */
export const scannedEntriesMax = 1_024;
/** A batch of entries ends with the entry whose JSON text reaches this total length. */
export const batchBytesMax = 2 * 1024 * 1024;
/** Maximum number of reads for other nodes that replay the log at once. The others wait. */
export const peerReplaysMax = 2;
/**
 * Maximum number of replayed images that a node holds for other nodes at once, because each is a
 * copy of a partition's state. The others wait.
 */
export const peerImagesMax = 4;
/** A replica answers another node's long poll once it has found this many changes in total. */
const polledChangesMax = 2_048;

/** Collects the entries of one partition for an answer. */
class EntryScan {
  /** The index of the last examined entry. */
  cursor: LogIndex;
  readonly selected: AppliedEntry[] = [];
  changes = 0;
  private last: AppliedEntry | null = null;

  constructor(
    readonly after: LogIndex,
    private readonly selection: ChangeSelection | null,
  ) {
    this.cursor = after;
  }

  /** The number of further entries that may be examined. */
  get room(): number {
    return scannedEntriesMax - (this.cursor - this.after);
  }

  add(entries: readonly AppliedEntry[]): void {
    for (const entry of entries) {
      const selected = this.selection === null ? entry : selectChanges(entry, this.selection);
      if (selected !== null) this.selected.push(selected);
      this.changes += selected?.changes.length ?? 0;
      this.last = entry;
      this.cursor = entry.index;
    }
  }

  /** Returns the selected entries. The list always ends with the last examined entry. */
  entries(): readonly AppliedEntry[] {
    const { last, selected } = this;
    if (last === null || selected.at(-1)?.index === last.index) return selected;
    return [...selected, withoutChanges(last)];
  }
}

/** Answers the requests of other nodes for the entries and records of this node's replicas. */
export class EntryServer {
  private readonly readers: PeerReaders;
  private readonly replays = new SlotQueue(peerReplaysMax);
  private readonly images = new SlotQueue(peerImagesMax);
  /** For each node with an open poll, the function that answers the poll at once. */
  private readonly polls = new Map<string, () => void>();
  /** The partitions of each node's latest poll, by the reader that represents the node's polls. */
  private readonly polled = new WeakMap<LogReader, readonly PartitionId[]>();
  /** The number of times that this node's replica of each partition has been deleted. */
  private readonly removals = new Map<PartitionId, number>();

  constructor(
    private readonly local: LocalEntrySource,
    private readonly access: ReplicaAccess,
    private readonly clock: Pick<Clock, 'after'>,
  ) {
    this.readers = new PeerReaders(clock, (reader) => local.forget(reader));
    access.onLocalChange(() => this.finishPolls());
    access.onRemoved((partition) => {
      this.removals.set(partition, (this.removals.get(partition) ?? 0) + 1);
    });
  }

  /** Yields the lines that answer a request. Throws NO_LEADER if this node cannot serve it. */
  async *answer(
    caller: string,
    request: EntryRequest,
    signal: AbortSignal,
  ): AsyncGenerator<string> {
    try {
      if (request.type === 'heads') yield* this.heads(request.partitions);
      else if (request.type === 'poll') yield* await this.poll(caller, request);
      else if (request.type === 'read') yield await this.read(caller, request, signal);
      else if (request.type === 'lowestCursor') yield await this.lowestCursor(request.partition);
      else yield* this.image(request, signal);
    } catch (error) {
      if (!(error instanceof PositionCompacted)) throw error;
      const { partition, after, horizon } = error;
      yield JSON.stringify({ compacted: { partition, after, horizon } } satisfies CompactedAnswer);
    }
  }

  stop(): void {
    this.finishPolls();
    this.readers.forgetAll();
  }

  private finishPolls(): void {
    for (const finish of [...this.polls.values()]) finish();
  }

  private heads(partitions: readonly PartitionId[]): string[] {
    return partitions
      .filter((partition) => this.access.isLocal(partition))
      .map((partition) => this.batch(partition, new EntryScan(this.local.head(partition), null)));
  }

  /**
   * Waits until a selected change has been applied in one of the partitions, for at most
   * `pollWaitMs`. A poll never replays the log: if a position is no longer in memory, the poll
   * reports the head at once, and the caller reads the entries before the head separately.
   */
  private async poll(caller: string, { groups }: RequestOf<'poll'>): Promise<string[]> {
    const { local, access } = this;
    const reader = this.readers.use(caller, { readerType: 'watch', mayReadBeforeHorizon: true });
    const scans = new Map<PartitionId, EntryScan>();
    let isDue = false;
    for (const { selection, positions } of groups) {
      for (const [partition, position] of positions) {
        const isServed = access.isLocal(partition);
        const isBuffered = position !== null && !local.isReplayed(partition, position);
        isDue ||= !isServed || !isBuffered;
        if (!isServed) continue;
        const after = isBuffered ? position : local.head(partition);
        scans.set(partition, new EntryScan(after, selection));
        local.keepAfter(partition, after, reader);
      }
    }
    for (const partition of this.polled.get(reader) ?? []) {
      if (!scans.has(partition)) local.release(reader, partition);
    }
    this.polled.set(reader, [...scans.keys()]);

    let changes = 0;
    /** Examines a partition's new entries, and returns true if the poll should be answered. */
    const examine = (partition: PartitionId): boolean => {
      const scan = scans.get(partition);
      if (scan === undefined || changes >= polledChangesMax) return false;
      const entries = local.readBuffered(partition, scan.cursor, scan.room);
      scan.add(entries ?? []);
      changes += scan.changes;
      return entries === null || scan.selected.length > 0 || scan.room <= 0;
    };
    this.polls.get(caller)?.();
    for (const partition of scans.keys()) isDue = examine(partition) || isDue;
    if (!isDue) await this.waitForAdvance(caller, examine);
    return [...scans]
      .filter(([partition]) => access.isLocal(partition))
      .map(([partition, scan]) => this.batch(partition, scan));
  }

  /** Resolves when `isDue` returns true, after `pollWaitMs`, or when the caller polls again. */
  private waitForAdvance(
    caller: string,
    isDue: (partition: PartitionId) => boolean,
  ): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        stopListening();
        cancelTimer();
        this.polls.delete(caller);
        resolve();
      };
      const stopListening = this.local.onAdvance((partition) => {
        if (isDue(partition)) finish();
      });
      const cancelTimer = this.clock.after(pollWaitMs, finish);
      this.polls.set(caller, finish);
    });
  }

  private async read(
    caller: string,
    request: RequestOf<'read'>,
    signal: AbortSignal,
  ): Promise<string> {
    const { local } = this;
    const { partition, after, selection } = request;
    const reader = this.readerOf(caller, request.reader);
    const isReplayed = local.isReplayed(partition, after);
    const scan = new EntryScan(after, selection);
    const release = isReplayed ? await this.replays.take(signal) : null;
    try {
      // A filtered read examines more entries than the caller wants, because it omits most of them.
      const count = selection === null ? Math.min(request.entriesMax, scan.room) : scan.room;
      const read = () => local.read(partition, after, count, reader);
      scan.add(await this.withReplica(partition, isReplayed, read));
    } finally {
      release?.();
    }
    // A rebuild returns for further entries. The other readers switch to a poll at the log's end.
    const isDone = scan.cursor >= local.head(partition) && reader?.readerType !== 'rebuild';
    if (reader && isDone) local.release(reader, partition);
    return this.batch(partition, scan);
  }

  private readerOf(caller: string, given: RequestOf<'read'>['reader']): LogReader | undefined {
    if (given === null) return undefined;
    const { id, ...reader } = given;
    return this.readers.use(`${caller} ${id}`, reader);
  }

  private async lowestCursor(partition: PartitionId): Promise<string> {
    return String(
      await this.withReplica(partition, true, () => this.local.lowestCursor(partition)),
    );
  }

  private async *image(request: ImageRequest, signal: AbortSignal): AsyncGenerator<string> {
    const { partition } = request;
    const isReplayed = request.type !== 'currentRecords';
    const release = isReplayed ? await this.images.take(signal) : null;
    let image: PartitionImage | null = null;
    try {
      image = await this.withReplica(partition, isReplayed, () => this.openImage(request));
      if (image === null) {
        yield 'null';
        return;
      }
      const { index, term, time } = image;
      const horizon = this.local.horizon(partition);
      const kinds = this.access.kindsGeneration();
      yield JSON.stringify({ index, term, time, horizon, kinds } satisfies ImageHeader);
      for await (const record of image.records) yield JSON.stringify(record);
    } finally {
      image?.close?.();
      release?.();
    }
  }

  private async openImage(request: ImageRequest): Promise<PartitionImage | null> {
    const { local } = this;
    const { partition } = request;
    switch (request.type) {
      case 'currentRecords':
        return this.access.currentRecords(partition, request.namespace, request.kind);
      case 'recordsAt':
        if (request.index > local.head(partition)) {
          throw partitionUnavailableError(partition, `index ${request.index} is not applied yet`);
        }
        return local.recordsAt(partition, request.index);
      case 'atSnapshot':
        return local.atSnapshot(partition);
      case 'atOldestSnapshot':
        return local.atOldestSnapshot(partition, request.scope);
    }
  }

  /**
   * Runs `work` on the local replica. Throws NO_LEADER if there is no suitable replica, or if the
   * replica is deleted meanwhile, which would otherwise look like an empty or compacted log.
   */
  private async withReplica<Result>(
    partition: PartitionId,
    needsHistory: boolean,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const { access, removals } = this;
    const removalsBefore = removals.get(partition);
    const check = (): void => {
      const isSuitable = needsHistory ? access.hasHistory(partition) : access.isLocal(partition);
      if (isSuitable && removals.get(partition) === removalsBefore) return;
      throw partitionUnavailableError(partition, `node ${access.self} has no complete replica`);
    };
    check();
    return work().finally(check);
  }

  /** Encodes an `EntryBatch` with as many of the scanned entries as fit into `batchBytesMax`. */
  private batch(partition: PartitionId, scan: EntryScan): string {
    const { local, access } = this;
    const entries: string[] = [];
    let bytes = 0;
    for (const entry of scan.entries()) {
      if (bytes >= batchBytesMax) break;
      const text = JSON.stringify(entry);
      entries.push(text);
      bytes += text.length;
    }
    const { ageMs, isStale } = access.freshnessOf(partition);
    const state = JSON.stringify({
      partition,
      head: local.head(partition),
      horizon: local.horizon(partition),
      buffered: local.lowestBufferedCursor(partition),
      kinds: access.kindsGeneration(),
      hasLeader: access.hasLeader(partition),
      freshness: { ageMs: Math.ceil(ageMs), isStale },
      after: scan.after,
    } satisfies Omit<EntryBatch, 'entries'>);
    return `${state.slice(0, -1)},"entries":[${entries.join()}]}`;
  }
}
