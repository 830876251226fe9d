import type { LogIndex, PartitionId } from '@metad/foundation';
import type { RecoveredPartition } from '../storage/log-port.js';

/**
 * A task to apply entries `from` + 1 to `to` of a partition. `from` is the index of the snapshot to
 * start from, or 0 if there is none.
 */
export interface ReplayTask {
  readonly partition: PartitionId;
  readonly from: LogIndex;
  readonly to: LogIndex;
}

/** Applies committed entries outside of the node's own thread while the node starts. */
export interface Replayer {
  /** Chooses partitions to replay, and the last committed entry to apply in each. */
  share(found: readonly RecoveredPartition[]): ReadonlyMap<PartitionId, LogIndex>;
  /**
   * Returns snapshot data of the partition's state at `task.to`. Rejects on any failure, and the
   * node then applies the entries itself.
   */
  replay(task: ReplayTask): Promise<AsyncIterable<Uint8Array>>;
  /** Stops the replayer. A replay in progress is rejected. */
  close(): void;
}
