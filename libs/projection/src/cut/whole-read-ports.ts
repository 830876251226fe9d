import type { LogIndex, PartitionId } from '@metad/foundation';
import type { ProjectionLogEntrySource, ProjectionLogReader } from '../processor/entry-source.js';

/** The entries of every partition, from a local replica or from another node. */
export interface ClusterLogEntrySource extends ProjectionLogEntrySource {
  /** Returns true if the partition's new entries come from a replica on this node. */
  isLocal?(partition: PartitionId): boolean;
  /** Reports the new entries of a remote partition to `onAdvance`, until `reader` is released. */
  follow?(partition: PartitionId, reader: ProjectionLogReader): void;
  release?(reader: ProjectionLogReader): void;
}

/** What the table writer needs of its node in order to write only whole transactions. */
export interface WholeReadPorts {
  readonly source: ClusterLogEntrySource;
  /** Returns true if a read failed because no replica of the partition could answer. */
  isUnreachable(error: unknown): boolean;
  /** Returns false if the feature level or a setting rules out whole reads. */
  isEnabled(): boolean;
  /** Returns true if this node should write all partitions. */
  isSoleWriter(): boolean;
  /** Asks that one node write all partitions for some time. It is cheap to call again. */
  requestSoleWriter(): void;
  /**
   * Returns an index that covers every entry committed before the call, and the outcome of every
   * part of a transaction that was open then. Rejects if the partition is unavailable.
   */
  listIndex(partition: PartitionId): Promise<LogIndex>;
  /** Asks the leaders to begin or end a hold. The request may be lost. */
  setHold(isHeld: boolean): void;
}
