import { MetadError } from '@metad/contract';
import type { AppliedEntry, StoredRecord } from '@metad/eventsourcing';
import type { LogIndex, LogTime, PartitionId, Term } from '@metad/foundation';
import type { KindChoice, UnparsedRecord } from '@metad/state-machine';
import type { ChangeSelection } from './change-selection.js';

/**
 * Maximum number of log replays that are cached so that lagging readers can resume them. Each
 * replay holds a copy of a partition's whole state. With more lagging readers than this, the
 * readers evict each other's replays, and every read starts again from a snapshot.
 */
export const cachedReplaysMax = 4;

/** The types of reader, which label the replay metric. */
export const LOG_READER_TYPES = [
  'tables',
  'rebuild',
  'watch',
  'catchup',
  'application',
  'other',
] as const;
export type LogReaderType = (typeof LOG_READER_TYPES)[number];

/**
 * Identifies a reader of the log. Readers are compared by object identity, so one reader never
 * moves or removes the position of another.
 */
export interface LogReader {
  readonly readerType: LogReaderType;
  /**
   * At most one replay is cached per owner, so that one owner cannot evict the replays of others.
   * The default owner is the reader itself. Null exempts the reader from this limit.
   */
  readonly replayOwner?: string | null;
  /**
   * True for a reader that follows the end of the log on behalf of the node. Such a reader may read
   * entries before the retention horizon while they exist, because a trim can move the horizon past
   * entries that were applied a moment ago. The table writer always has this right.
   */
  readonly mayReadBeforeHorizon?: boolean;
  /**
   * The changes that the reader needs. A replica on another node may then omit all other changes,
   * and every entry without a selected change, except erasures and the last entry of a read. A reader
   * without a selection gets complete, consecutive entries.
   */
  readonly selection?: ChangeSelection;
}

/** Returns true if the reader may read entries before the retention horizon while they exist. */
export const isExemptFromHorizon = (reader?: LogReader): boolean =>
  reader?.readerType === 'tables' || reader?.mayReadBeforeHorizon === true;

/** Selects the records of a partition. Null selects all namespaces or all kinds. */
export interface RecordScope {
  readonly namespace: string | null;
  readonly kind: KindChoice;
}

/** The end of the part of a partition's history that retention has removed. */
export interface RetentionHorizon {
  /** The index of the last removed entry, or 0 if no entry has been removed. */
  readonly index: number;
  /** A time in milliseconds since the epoch. No removed entry has a later timestamp. */
  readonly at: number;
}

/** The records of a partition at one log index. */
export interface PartitionImage {
  readonly index: LogIndex;
  readonly term: Term;
  readonly time: LogTime;
  /**
   * The records, which can be iterated once. If they come from another node that stops answering,
   * the iteration throws NO_LEADER.
   */
  readonly records: Iterable<StoredRecord> | AsyncIterable<StoredRecord>;
  /**
   * The same records with their values as JSON text, which is cheaper to read. Only a local
   * replica's current records have this form. Iterate either these or `records`.
   */
  readonly unparsedRecords?: Iterable<UnparsedRecord>;
  /** See `ReplayedPartitionRecords`. Only a replay on this node can be iterated again. */
  readonly recordsOf?: (kind: string | null) => Iterable<StoredRecord>;
  /** Frees an image whose records will not be iterated. The end of an iteration also frees it. */
  close?(): void;
}

/**
 * Provides each partition's applied log entries, in order, to projections, watches and the event
 * feed. Each reader keeps its own position in the log, and reports it so that the entries it needs
 * stay in memory.
 */
export interface AppliedLogEntrySource {
  /** Returns the highest log index that can be read from the partition. */
  head(partition: PartitionId): LogIndex;
  /**
   * Returns up to `entriesMax` consecutive log entries that follow index `after`, or an empty list
   * if there are none yet. Recent entries come from memory. Older entries are reconstructed by
   * replaying a snapshot and the log in a separate state machine. If a `reader` is given, the
   * entries after `after` are kept for it, as by `keepAfter`. Throws `PositionCompacted` if the
   * entries can no longer be reconstructed, or if `after` is before the retention horizon.
   *
   * A watch or an event reader whose position is before the horizon but has missed no event gets
   * only the erasures that it has missed, and an entry without changes at the index of the horizon.
   */
  read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
    reader?: LogReader,
  ): Promise<readonly AppliedEntry[]>;
  /** Throws `PositionCompacted` if the retention horizon forbids `reader` to read after `after`. */
  checkHorizon?(partition: PartitionId, after: LogIndex, reader: LogReader): void;
  /**
   * Returns the oldest position from which a reader can start: all entries after the returned log
   * index are available. A reader whose next entries were compacted can restart there. The index
   * grows as old entries are deleted, and is never before the retention horizon.
   */
  lowestCursor(partition: PartitionId): Promise<LogIndex>;
  /**
   * Returns true if the entries after index `after` are no longer in memory and must be rebuilt by
   * replaying the log. Replays are expensive, so a reader should replay one partition at a time.
   */
  isReplayed(partition: PartitionId, after: LogIndex): boolean;
  /**
   * Keeps the entries after `index` in memory for `reader`, as far as the buffer's limits allow. A
   * reader calls this method after it has consumed entries, so that they can be evicted.
   */
  keepAfter(partition: PartitionId, index: LogIndex, reader: LogReader): void;
  /** Stops keeping entries for `reader` in one partition, or in all if `partition` is omitted. */
  release(reader: LogReader, partition?: PartitionId): void;
  /**
   * Calls `listener` when a partition has new entries to read, at most once per event loop turn.
   */
  onAdvance(listener: (partition: PartitionId) => void): () => void;
  /**
   * Calls `listener` synchronously with each log entry that this node applies, before the client
   * gets its reply. Missed entries are not delivered later. The listener must not throw.
   */
  onApplied(listener: (entry: AppliedEntry) => void): () => void;
}

/** Provides the applied entries of every partition, including those that only other nodes hold. */
export interface AllPartitionsEntrySource extends Omit<
  AppliedLogEntrySource,
  'onApplied' | 'checkHorizon'
> {
  /** Returns true if the partition's new entries come from a replica on this node. */
  isLocal(partition: PartitionId): boolean;
  /**
   * Fetches the head and the horizon of those partitions that are not local. Without this call or
   * `follow`, both are only lower bounds. Throws NO_LEADER if no replica of a partition answers.
   */
  refresh(partitions: readonly PartitionId[]): Promise<void>;
  /**
   * Fetches a partition's new entries and calls the `onAdvance` listeners, whenever the partition
   * is not local, until `reader` is released. Call it again after the reader's selection changes.
   */
  follow(partition: PartitionId, reader: LogReader): void;
  /**
   * Returns null if the partition's head is current. Otherwise returns the milliseconds since it was
   * last known to be. A partition that is neither local nor followed needs `refreshFreshness` first.
   */
  staleMs(partition: PartitionId): number | null;
  /** Calls `refresh` for those partitions whose freshness this node does not know already. */
  refreshFreshness(partitions: readonly PartitionId[]): Promise<void>;
  /** Returns the followed partitions of which no replica has answered for at least `ms`. */
  unreachableFor(ms: number): readonly PartitionId[];
  /** Rejects with `PositionCompacted` if the horizon forbids `reader` to read after `after`. */
  checkHorizon?(partition: PartitionId, after: LogIndex, reader: LogReader): Promise<void>;
}

/**
 * Thrown when a reader asks for old log entries that can no longer be reconstructed from the log,
 * the archive or the snapshots. The reader must restart from a snapshot.
 */
export class PositionCompacted extends Error {
  override readonly name = 'PositionCompacted';

  constructor(
    readonly partition: PartitionId,
    readonly after: LogIndex,
    /** The partition's retention horizon, if `after` is before it. */
    readonly horizon?: RetentionHorizon,
  ) {
    super(`the entries of partition ${partition} after index ${after} have been compacted`);
  }
}

export const partitionUnavailableError = (partition: PartitionId, reason: string): MetadError =>
  new MetadError('NO_LEADER', `cannot read partition ${partition}: ${reason}; retry`, {
    partition,
    retryAfterMs: 250,
  });
