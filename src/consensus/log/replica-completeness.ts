import { Injectable } from '@nestjs/common';
import type { PartitionId } from '@metad/foundation';

/** How far one replica has got with copying the history of its partition. */
export interface HistoryCopyProgress {
  readonly node: string;
  /** False if the node did not answer or has not opened the replica yet. */
  readonly hasAnswered: boolean;
  /** The number of old log entries that the replica should have. */
  readonly entries: number;
  /** The number of old log entries that the replica has yet to copy. */
  readonly entriesMissing: number;
  /** True while the replica lacks a base snapshot that another replica has. */
  readonly isBaseMissing: boolean;
  readonly isComplete: boolean;
}

/** Checks whether the new replicas of a partition have copied its base snapshot and its archive. */
@Injectable()
export class ReplicaCompleteness {
  /** Returns true if each of `nodes` has the history that the other replicas have. */
  isComplete(_partition: PartitionId, _nodes: readonly string[]): Promise<boolean> {
    return Promise.resolve(false);
  }

  /** Returns the result of the latest `isComplete` on this node, with one item for each node. */
  progress(_partition: PartitionId): readonly HistoryCopyProgress[] {
    return [];
  }
}
