import type { LogIndex, PartitionId } from '@metad/foundation';
import type { Entry } from '../core/index.js';

/** A range of consecutive log entries that the archive holds. Both ends are inclusive. */
export interface ArchivedIndexRange {
  readonly first: LogIndex;
  readonly last: LogIndex;
}

/** The entries of one archive file, and the time from which its retention period is counted. */
export interface ArchiveFileRange extends ArchivedIndexRange {
  readonly writtenAt: number;
}

/**
 * Stores committed entries after compaction removes them from the log, for rebuilds from the first
 * entry and for history queries.
 *
 * Entries that a node skips by installing a snapshot leave a gap, which `read` reports until the
 * node has copied them from another node. Files can therefore be written in any order.
 */
export interface LogEntryArchive {
  /** Returns the highest archived index of the partition, or 0 if nothing is archived. */
  lastIndex(partition: PartitionId): LogIndex;
  /**
   * Returns the archived index ranges, oldest first, with adjacent files merged. More than one
   * range means that the archive has gaps. A file in which `read` has found damage is left out.
   */
  ranges(partition: PartitionId): readonly ArchivedIndexRange[];
  /** Returns the files that `ranges` merges, ordered by their first index. */
  files(partition: PartitionId): readonly ArchiveFileRange[];
  /**
   * Returns the highest index that `prune` has deleted, or that was passed to `removeThrough`, since
   * the archive was opened. Returns 0 if there is none.
   */
  prunedThrough(partition: PartitionId): LogIndex;
  /**
   * Writes consecutive committed entries to one archive file, which is durable when the promise
   * resolves. A failed write leaves no file behind. The entries remain in the log, so the caller
   * can retry. A copy of another node's file passes that file's `writtenAt`, so that copying does
   * not extend the retention period.
   */
  write(
    partition: PartitionId,
    runs: AsyncIterable<readonly Entry[]>,
    writtenAt?: number,
  ): Promise<void>;
  /**
   * Yields the archived entries in order, starting at index `from`. Throws `ArchiveGap` at a
   * missing entry and `ArchiveCorruption` at damaged bytes, after yielding all earlier entries.
   */
  read(partition: PartitionId, from: LogIndex): AsyncGenerator<readonly Entry[]>;
  /** Deletes archive files older than the retention period and returns how many it deleted. */
  prune(): Promise<number>;
  /**
   * Durably removes the partition's entries up to `index`. A file that also holds later entries is
   * replaced by a file with only the later entries; if the file is damaged, the entries after the
   * damage become a gap. Until the archive is opened again, `write` skips the entries up to `index`.
   * A failure or crash removes no later entry, and the call can be repeated.
   */
  removeThrough(partition: PartitionId, index: LogIndex): Promise<void>;
  /**
   * Durably removes all files of a partition, including files that are being written when the call
   * is made. Afterwards the archive accepts the partition's entries from any index again.
   */
  removePartition(partition: PartitionId): Promise<void>;
  /** Returns the number and size of the files of one partition, or of all partitions. */
  stats(partition?: PartitionId): ArchiveStats;
}

export interface ArchiveStats {
  readonly files: number;
  readonly bytes: number;
}

/** Thrown when a requested entry is not in the archive. Later entries may be present. */
export class ArchiveGap extends Error {
  override readonly name = 'ArchiveGap';

  constructor(
    readonly partition: PartitionId,
    /** Index of the first requested log entry that is missing from the archive. */
    readonly missing: LogIndex,
    /**
     * Index of the first archived log entry after the missing entries, or null if there is none.
     */
    readonly available: LogIndex | null,
  ) {
    const next =
      available === null ? 'no later entry is archived' : `the next archived entry is ${available}`;
    super(`the archive of partition ${partition} does not hold entry ${missing}: ${next}`);
  }
}

/** Thrown when an archive file is damaged. */
export class ArchiveCorruption extends Error {
  override readonly name = 'ArchiveCorruption';
}
