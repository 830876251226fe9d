import type { PartitionId } from '@metad/foundation';

/** A notification between nodes that write the same tables. */
export interface SharedTableChangeHint {
  readonly what:
    /** The sender has written rows of the listed partitions. */
    | 'written'
    /**
     * A query on the sending node is waiting for rows of the listed partitions. The node that
     * writes those partitions should write without the usual batching delay.
     */
    | 'awaited'
    /** The sender has activated a new version of a projection. */
    | 'switched'
    /** The sender has asked that one node write all partitions. */
    | 'linked';
  readonly partitions: readonly PartitionId[];
}

/**
 * Broadcasts best-effort notifications (hints) to the other nodes that share the tables. A hint
 * only makes a node poll the database sooner. A lost hint therefore delays a node by at most one
 * poll interval, and a false hint causes only an extra poll.
 */
export interface SharedTableHintBroadcaster {
  publish(hint: SharedTableChangeHint): void;
  /**
   * Subscribes to the notifications of all nodes that share the tables, possibly including this
   * node's own. Returns a function that unsubscribes.
   */
  subscribe(listener: (hint: SharedTableChangeHint) => void): () => void;
}
