import type { LogIndex, PartitionId } from '@metad/foundation';
import type { Entry, StoredSnapshot } from '@metad/raft';
import type { BackupManifest } from '../manifest.js';

/** Identity and version of a cluster, as recorded in a backup manifest. */
export type ClusterIdentityAndVersion = Pick<
  BackupManifest,
  'cluster' | 'clusterId' | 'incarnation' | 'featureLevel' | 'program'
>;

export interface BackupSourceClusterStatus extends ClusterIdentityAndVersion {
  /**
   * Every partition, including partition 0, with the approximate index of its last committed entry.
   * The index is 0 if the node that answered has no replica of the partition.
   */
  readonly partitions: readonly { readonly partition: PartitionId; readonly last: LogIndex }[];
}

/** Position of a partition's log at the time of a backup request. */
export interface PartitionBackupPosition {
  /**
   * Log index up to which the backup must copy in order to include every command that was
   * acknowledged before the backup request.
   */
  readonly index: LogIndex;
  /** Time of the request, in milliseconds since the epoch. */
  readonly time: number;
  /** The node's latest snapshot of the partition, or null if it has none. */
  readonly snapshot: StoredSnapshot | null;
  /**
   * The snapshot at which the node's retained history begins, or null if it has none. Nodes of older
   * releases omit this field and the next two.
   */
  readonly base?: StoredSnapshot | null | undefined;
  /** Index of the partition's retention horizon, or 0 if the partition has never been trimmed. */
  readonly horizon?: number | undefined;
  /** The partition's age in milliseconds; see `LogClock`. Partition 0 has no age. */
  readonly age?: number | undefined;
}

/**
 * The operations that a backup needs from a running cluster. Entries and snapshots may be deleted
 * between two calls.
 */
export interface BackupSource {
  cluster(): Promise<BackupSourceClusterStatus>;
  mark(partition: PartitionId): Promise<PartitionBackupPosition>;
  /** Asks the node to take a snapshot of a partition. Returns false if the node did not. */
  requestSnapshot(partition: PartitionId): Promise<boolean>;
  /**
   * Returns the next batch of a snapshot's chunks, starting at chunk number `first`. Returns an
   * empty list if the node has deleted the snapshot.
   */
  chunks(partition: PartitionId, index: LogIndex, first: number): Promise<readonly Uint8Array[]>;
  /**
   * Returns the next batch of committed log entries, starting at index `from`. Returns an empty
   * list if no node has the entry at that index.
   */
  entries(partition: PartitionId, from: LogIndex): Promise<readonly Entry[]>;
  /**
   * Tells the cluster that everything committed up to the time `until` is backed up. The cluster
   * shows this time in its status.
   */
  note(until: number): Promise<void>;
}
