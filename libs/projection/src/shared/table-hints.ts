import type { PartitionId } from '@metad/foundation';

/** A notification between nodes that write the same tables. */
export interface TableHint {
  readonly what:
    /** The sender has written rows of the listed partitions. */
    | 'written'
    /**
     * A reader is waiting for the listed partitions, so their writer should not delay its batch.
     */
    | 'awaited'
    /** The sender has activated a new version of a projection. */
    | 'switched';
  readonly partitions: readonly PartitionId[];
}

/**
 * Broadcasts hints to all other nodes, without acknowledgement. A hint only makes a node poll the
 * database sooner: a lost hint costs one poll interval, and a forged hint costs one poll.
 */
export interface TableHints {
  publish(hint: TableHint): void;
  /**
   * Subscribes to all hints, possibly including this node's own. Returns an unsubscribe function.
   */
  subscribe(listener: (hint: TableHint) => void): () => void;
}
