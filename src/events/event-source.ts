import type { AppliedEntry } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';

/**
 * Maximum number of log replays that are cached so that lagging readers can resume them. Each
 * replay holds a copy of a partition's whole state. With more lagging readers than this, the
 * readers evict each other's replays, and every read starts again from a snapshot.
 */
export const cachedReplaysMax = 4;

/**
 * An ordered stream of applied log entries for each partition, read by projections, watches and the
 * event feed. Each subscriber keeps its own cursor; the source does not track subscriptions.
 */
export interface EventSource {
  /** Returns the highest log index that can be read from the partition. */
  head(partition: PartitionId): LogIndex;
  /**
   * Returns up to `entriesMax` consecutive entries that follow index `after`, or an empty list at
   * the head. Recent entries come from memory, and older ones from replaying a snapshot and the log
   * in a private state machine. At most one replay is cached per `reader`, so that one reader
   * cannot evict those of the others. Throws `PositionCompacted` if the entries can no longer be
   * reconstructed.
   */
  read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
    reader?: unknown,
  ): Promise<readonly AppliedEntry[]>;
  /**
   * Returns the lowest log index after which all entries are available. A reader whose cursor was
   * compacted can restart there. The value grows as old entries are deleted.
   */
  lowestCursor(partition: PartitionId): Promise<LogIndex>;
  /**
   * Returns true if the entries after index `after` are no longer in memory and must be rebuilt by
   * replaying the log. Replays are expensive, so a reader should replay one partition at a time.
   */
  isReplayed(partition: PartitionId, after: LogIndex): boolean;
  /**
   * Reports that the reader at index `at` has stopped, so that later entries need not be buffered
   * for it.
   */
  leave(partition: PartitionId, at: LogIndex): void;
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

/**
 * Thrown when the entries after a cursor are no longer in the log, the archive or the snapshots.
 * The reader must restart from a snapshot.
 */
export class PositionCompacted extends Error {
  override readonly name = 'PositionCompacted';

  constructor(
    readonly partition: PartitionId,
    readonly after: LogIndex,
  ) {
    super(`the entries of partition ${partition} after index ${after} have been compacted`);
  }
}
