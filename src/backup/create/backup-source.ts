import type { LogIndex, PartitionId } from '@metad/foundation';
import type { Entry, StoredSnapshot } from '@metad/raft';
import type { BackupManifest } from '../manifest.js';

/** Identity and version of a cluster, as recorded in a backup manifest. */
export type BackupClusterInfo = Pick<
  BackupManifest,
  'cluster' | 'clusterId' | 'incarnation' | 'featureLevel' | 'program'
>;

export interface BackedUpCluster extends BackupClusterInfo {
  /**
   * Every partition, including partition 0, with the approximate index of its last committed entry.
   */
  readonly partitions: readonly { readonly partition: PartitionId; readonly last: LogIndex }[];
}

/** Position of a partition's log at the time of a backup request. */
export interface PartitionBackupPosition {
  /** Log index that covers every command acknowledged before the request. */
  readonly index: LogIndex;
  /** Time of the request, in milliseconds since the epoch. */
  readonly time: number;
  /** The node's latest snapshot of the partition, or null if it has none. */
  readonly snapshot: StoredSnapshot | null;
}

/**
 * The operations that a backup needs from a running cluster. Entries and snapshots may be deleted
 * between two calls.
 */
export interface BackupSource {
  cluster(): Promise<BackedUpCluster>;
  mark(partition: PartitionId): Promise<PartitionBackupPosition>;
  /**
   * Returns some chunks of a snapshot, starting at `first`, or none if the snapshot has been
   * deleted.
   */
  chunks(partition: PartitionId, index: LogIndex, first: number): Promise<readonly Uint8Array[]>;
  /**
   * Returns some consecutive committed entries starting at `from`, or none if no node has that
   * entry.
   */
  entries(partition: PartitionId, from: LogIndex): Promise<readonly Entry[]>;
  /**
   * Tells the cluster that everything committed up to `until` is backed up, so that it can report
   * this in its status.
   */
  note(until: number): Promise<void>;
}
