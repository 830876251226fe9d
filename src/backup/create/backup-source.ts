import type { LogIndex, PartitionId } from '@metad/foundation';
import type { Entry, StoredSnapshot } from '@metad/raft';
import type { BackupManifest } from '../manifest.js';

/** What a cluster says of itself. */
export type ClusterFacts = Pick<
  BackupManifest,
  'cluster' | 'clusterId' | 'incarnation' | 'featureLevel' | 'program'
>;

export interface BackedUpCluster extends ClusterFacts {
  /** Each partition, 0 too, with its newest committed entry, about. */
  readonly partitions: readonly { readonly partition: PartitionId; readonly last: LogIndex }[];
}

/** Where a partition stood when it was asked. */
export interface PartitionMark {
  /** Everything that was acknowledged before the question is there up to here. */
  readonly index: LogIndex;
  /** When that was asked, in milliseconds since the epoch. */
  readonly time: number;
  /** The newest one that the node has; null before the first. */
  readonly snapshot: StoredSnapshot | null;
}

/** A running cluster, as far as a backup needs it. What it holds may go away between two calls. */
export interface BackupSource {
  cluster(): Promise<BackedUpCluster>;
  mark(partition: PartitionId): Promise<PartitionMark>;
  /** Some chunks of a snapshot, from `first` on; none when that snapshot is no longer there. */
  chunks(partition: PartitionId, index: LogIndex, first: number): Promise<readonly Uint8Array[]>;
  /** Some consecutive committed entries from `from` on; empty when nobody has the first. */
  entries(partition: PartitionId, from: LogIndex): Promise<readonly Entry[]>;
  /** There is a backup of all that was committed up to then. The cluster says so to people. */
  note(until: number): Promise<void>;
}
