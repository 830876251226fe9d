import type { AppliedEntry } from '@metad/eventsourcing';
import type { LogIndex, PartitionId } from '@metad/foundation';

/**
 * Supplies the processor with each partition's applied entries, in log order. Every index appears,
 * even if its entry changed nothing, so an index is all that a reader needs to resume.
 */
export interface EntrySource {
  /** Returns the highest log index that can be read in the partition. */
  head(partition: PartitionId): LogIndex;
  /**
   * Returns up to `entriesMax` consecutive entries after index `after`, or none at the log's end.
   */
  read(
    partition: PartitionId,
    after: LogIndex,
    entriesMax: number,
  ): Promise<readonly AppliedEntry[]>;
  /**
   * True if reading after index `after` needs a log replay. Callers finish one replay at a time.
   */
  isReplayed?(partition: PartitionId, after: LogIndex): boolean;
  /** Reports that a reader skipped from index `from` to `to`, so that later entries stay cached. */
  moved?(partition: PartitionId, from: LogIndex, to: LogIndex): void;
  /**
   * Calls `listener` whenever a partition's head advances. Returns a function that unsubscribes.
   */
  onAdvance(listener: (partition: PartitionId) => void): () => void;
}
