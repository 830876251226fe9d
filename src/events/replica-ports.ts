import type { PartitionId } from '@metad/foundation';
import type { PartitionImage, RecordScope } from '@metad/reads';
import type { ReplayedPartitionRecords } from './partition-log-replay.js';

/** How long ago a replica was last known to have applied all committed entries. */
export interface Freshness {
  readonly ageMs: number;
  /** True if the replica has been unconfirmed for longer than an ordinary election takes. */
  readonly isStale: boolean;
}

/** What the entry sources need to know about replicas, and how they reach those on other nodes. */
export interface ReplicaAccess {
  /** The name of this node. */
  readonly self: string;
  /** Returns true if this node has a replica of the partition that may serve reads. */
  isLocal(partition: PartitionId): boolean;
  /**
   * Returns true if this node has a replica with the partition's history. A new replica has the
   * history only once its move has settled.
   */
  hasHistory(partition: PartitionId): boolean;
  /** Returns true if this node's replica of the partition knows a leader. */
  hasLeader(partition: PartitionId): boolean;
  /** Returns the freshness of this node's replica of the partition. */
  freshnessOf(partition: PartitionId): Freshness;
  /** Calls `listener` when the result of `isLocal` may have changed for a partition. */
  onLocalChange(listener: (partition: PartitionId) => void): void;
  /** Calls `listener` when this node's replica of a partition has been deleted. */
  onRemoved(listener: (partition: PartitionId) => void): void;
  /** Returns the other nodes that have a replica of the partition, best first. */
  replicasOf(partition: PartitionId): readonly string[];
  /**
   * Sends `entries.<verb>` to a node. Throws the node's error, or NO_LEADER if the node does not
   * reply or replies from a disk or an incarnation that is not the member's.
   */
  ask<Reply>(node: string, verb: string, body: object, timeoutMs: number): Promise<Reply>;
  /** Returns the current records of this node's replica. A null namespace or kind selects all. */
  currentRecords(
    partition: PartitionId,
    namespace: string | null,
    kind: RecordScope['kind'],
  ): ReplayedPartitionRecords & Pick<PartitionImage, 'unparsedRecords' | 'close'>;
  /** Counts the records that `currentRecords` would return. Returns null without a replica. */
  countRecords(
    partition: PartitionId,
    namespace: string | null,
    kind: string | null,
  ): number | null;
  /** Returns the generation of the kind declarations that this node knows. */
  kindsGeneration(): number;
  /** Waits until this node knows the kinds of `generation`. Throws NO_LEADER if it cannot. */
  awaitKinds(generation: number): Promise<void>;
}

/** Injection token for `ReplicaAccess`. */
export const REPLICA_ACCESS = Symbol('ReplicaAccess');
