import type { LogIndex, PartitionId } from '@metad/foundation';
import type { SnapshotMeta } from '../core/index.js';

/** Metadata and size of a stored snapshot. Its body is a sequence of opaque chunks. */
export interface StoredSnapshot {
  readonly meta: SnapshotMeta;
  readonly bytes: number;
  readonly chunks: number;
  /** CRC32C checksum of the snapshot's whole body. */
  readonly checksum: number;
}

/**
 * Stores the snapshots of all partitions of a node. A snapshot becomes visible only when it is
 * complete and durable.
 */
export interface SnapshotStore {
  latest(partition: PartitionId): StoredSnapshot | null;
  /**
   * Returns the newest stored snapshot whose index is at most `atMost`, or null if there is none.
   * Snapshots that are found to be damaged are skipped.
   */
  newestUpTo(partition: PartitionId, atMost: LogIndex): StoredSnapshot | null;
  /** Writes a snapshot to a temporary file, then publishes it by rename and directory fsync. */
  write(
    partition: PartitionId,
    meta: SnapshotMeta,
    chunks: AsyncIterable<Uint8Array>,
  ): Promise<StoredSnapshot>;
  /**
   * Yields a snapshot's chunks, verifying each chunk's checksum and finally the checksum of the
   * whole body. Do not use the data until the iteration has ended. Throws `SnapshotCorruption`.
   */
  read(partition: PartitionId, index: LogIndex): AsyncIterable<Uint8Array>;
  /** Returns one verified snapshot chunk for sending to a peer, or null if it does not exist. */
  readChunk(partition: PartitionId, index: LogIndex, chunk: number): Promise<Uint8Array | null>;
  /**
   * Begins or resumes receiving a snapshot from a peer. The `held` property of the result is the
   * number of chunks that are already stored.
   */
  receive(partition: PartitionId, snapshot: StoredSnapshot): Promise<IncomingSnapshot>;
  /** Returns the log indexes of the partition's snapshots, in ascending order. */
  indexes(partition: PartitionId): readonly LogIndex[];
  /**
   * Deletes all snapshots of the partition except the newest `keep` and the snapshots whose indexes
   * are listed in `pinned`.
   */
  prune(partition: PartitionId, keep: number, pinned?: readonly LogIndex[]): Promise<void>;
  /**
   * Deletes every snapshot of the partition whose index is below `index`, including damaged and
   * partly received snapshots, and snapshots that were being written when the call was made. When
   * the promise resolves, the deletions and all remaining snapshots are durable.
   */
  removeBefore(partition: PartitionId, index: LogIndex): Promise<void>;
  /** Stops offering a snapshot in which `read` has found damage. */
  markDamaged(partition: PartitionId, index: LogIndex, error: SnapshotCorruption): void;
  /** Returns the total size in bytes of all stored snapshots. */
  bytes(): number;
}

export interface IncomingSnapshot {
  readonly held: number;
  put(chunk: number, bytes: Uint8Array): Promise<void>;
  /** Verifies the received snapshot and publishes it. Throws if the checksum does not match. */
  finish(): Promise<StoredSnapshot>;
  /** Stops receiving the snapshot. With `keep`, the stored chunks remain for a later attempt. */
  abandon(keep?: boolean): Promise<void>;
}

/**
 * Thrown when a snapshot is damaged and must not be used. An older snapshot may still be usable.
 */
export class SnapshotCorruption extends Error {
  override readonly name = 'SnapshotCorruption';
}
