/**
 * Defines the interface of a node's write-ahead log, which `wal/` implements on disk.
 *
 * Invariants:
 * - An append with `sync` survives any crash once its promise has resolved.
 * - Damaged records are never returned. A partition that may have lost an acknowledged record is
 *   reported as corrupt, and must not vote or lead until it is refilled from its peers.
 * - After a failed write or sync, every later append fails.
 * - A deleted partition keeps its term and vote, and is corrupt when it is created again.
 */
import type { LogIndex, PartitionId, Term } from '@metad/foundation';
import type { Entry, HardState, SnapshotMeta, StoredLog } from '../core/index.js';

/**
 * The reason for marking a partition as corrupt when part of the write-ahead log is lost and the
 * rest contains nothing about that partition. The lost part may have held the partition's entries.
 */
export const LOST_LOG_RECORDS_DAMAGE_REASON = 'records of unknown partitions were lost in this log';

/**
 * The reason recorded for a new replica that must not vote yet because it is joining an existing
 * partition. The replica has lost no data, but its log and membership may be far out of date. This
 * text is stored in the log and compared, so it must not change.
 */
export const JOINING_REPLICA_NO_VOTE_REASON = 'new here: it takes in what the others have';

/**
 * The changes that one log write makes to one partition. All of them are optional. They are applied
 * in this order: snapshot, truncation, entries, hard state.
 */
export interface PartitionLogWrite {
  readonly partition: PartitionId;
  readonly hardState: HardState | null;
  /**
   * A snapshot that replaces the whole stored log, including entries above its index. To keep those
   * entries, pass them again in `entries`. The snapshot file must already be durable.
   */
  readonly snapshot: SnapshotMeta | null;
  /**
   * Consecutive entries to append. Any stored entries at or after the index of the first new entry
   * are deleted first.
   */
  readonly entries: readonly Entry[];
}

/** The state of one partition after log recovery. */
export interface RecoveredPartition {
  readonly partition: PartitionId;
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  /**
   * `sound` if the partition's log is intact, or `corrupt` if it may have lost acknowledged data. A
   * corrupt partition keeps only its undamaged entries and the highest term seen, and its vote is
   * cleared. It must not vote or lead until it has fetched the missing entries from its peers and
   * `heal` is called.
   */
  readonly state: 'sound' | 'corrupt';
  /** Describes the damage, with file and offset. Null if the partition is intact. */
  readonly reason: string | null;
}

/**
 * The progress of a partition's deletion. While it is `started`, files may still hold data of the
 * partition.
 */
export type DeletionStage = 'started' | 'finished';

/** What the log keeps of a deleted partition. */
export interface Tombstone {
  readonly partition: PartitionId;
  /** The last term and vote of the deleted replica. The commit index is 0. */
  readonly hardState: HardState;
  readonly stage: DeletionStage;
  /** Why the term and vote cannot be trusted, or null if the deleted replica was intact. */
  readonly damage: string | null;
}

/**
 * The file locations of a range of one partition's log entries. They are plain data, so they can be
 * passed to a worker thread that reads the entries.
 */
export interface LogEntryFileLocations {
  /** The directory that contains the log's segment files. */
  readonly directory: string;
  /** The log's salt, which seeds the record checksums. */
  readonly salt: number;
  readonly partition: PartitionId;
  /**
   * The disk locations of the log records that hold the entries, packed into integers as in
   * `RecordLocationIndex`. The first and last record may also hold entries outside the requested
   * range.
   */
  readonly records: Uint32Array;
}

/**
 * A node's write-ahead log, shared by all its partitions. Appended entries are readable
 * immediately, because the tail is in memory, and are durable when the promise of a synced `append`
 * resolves. After a failed write or fsync every append rejects with `LogFailure`, and the node must
 * stop.
 */
export interface NodeWriteAheadLog {
  /**
   * Returns the partitions that were found when the log was opened and have not been deleted since,
   * sorted by id.
   */
  recovered(): readonly RecoveredPartition[];
  /** Returns the ids of all partitions that are not deleted, in ascending order. */
  partitions(): readonly PartitionId[];
  /** Returns the tombstones of the deleted partitions, sorted by id. */
  tombstones(): readonly Tombstone[];
  /** Returns what recovery found and repaired when the log was opened. */
  report(): RecoveryReport;
  /**
   * Creates a partition that is not in the log yet, starting at index 0 or at a snapshot. If
   * `damage` is given, the partition starts as corrupt and must fetch the log from its peers before
   * it votes. A partition that was deleted always starts as corrupt, with its tombstone's term and
   * vote.
   */
  create(partition: PartitionId, snapshot: SnapshotMeta, damage?: string | null): void;
  /**
   * Replaces a partition with a tombstone, and then removes the partition's archived entries. Both
   * are durable when the promise resolves. The call can be repeated.
   */
  startDeletion(partition: PartitionId): Promise<void>;
  /**
   * Removes all entries of a deleted partition from the log's files, as `purge` does, and then
   * records that the deletion is finished. The call can be repeated if the promise rejects.
   */
  finishDeletion(partition: PartitionId): Promise<void>;
  /** Returns why a partition is corrupt and must not vote or lead, or null if it is intact. */
  damageOf(partition: PartitionId): string | null;
  /**
   * Marks a corrupt partition as repaired, which allows it to vote again. The caller must ensure
   * that the partition has recovered every entry that it may have acknowledged, and that
   * `hardState.term` is higher than every term in which it may have voted.
   */
  heal(partition: PartitionId, hardState: HardState): Promise<void>;
  /**
   * Marks a partition as corrupt, so that it must fetch the log from its peers before it votes
   * again. If the snapshot `base` is given, all of the partition's entries are discarded and its
   * log restarts at that snapshot.
   */
  markCorrupt(partition: PartitionId, base: SnapshotMeta | null, reason: string): Promise<void>;
  /**
   * Returns a durability mark: a signed token that identifies the last write that this log has
   * fsynced. Peers store the token and later send it back. If the log no longer contains that
   * write, the node knows that its disk has lost data.
   */
  mark(): Uint8Array;
  /**
   * Returns true if this log has lost a write that it once fsynced. `mark` is the token that this
   * log issued for the write, as returned by a peer.
   */
  hasLost(mark: Uint8Array): boolean;
  /**
   * Marks every partition as corrupt, including partitions created later. Called when a peer proves
   * that this log has lost an fsynced write, for example because the disk was rolled back. The
   * proof is `mark`, the token that this log issued for the lost write.
   */
  markAllCorrupt(mark: Uint8Array, reason: string): Promise<void>;
  /**
   * Returns the durability marks that this node stores for its peers, by node name. Each mark
   * identifies the last write that the peer is known to have fsynced.
   */
  keptMarks(): ReadonlyMap<string, Uint8Array>;
  keepMarks(marks: ReadonlyMap<string, Uint8Array>): Promise<void>;
  /** Returns the stored log of one partition. Every call returns the same object. */
  partition(partition: PartitionId): StoredLog;
  /** Returns the disk locations of the entries [from, to], or null for an in-memory log. */
  entryLocations(
    partition: PartitionId,
    from: LogIndex,
    to: LogIndex,
  ): LogEntryFileLocations | null;
  /**
   * Appends the changes of several partitions to the log in a single write. If `sync` is true, the
   * write is followed by one fdatasync.
   */
  append(writes: readonly PartitionLogWrite[], sync: boolean): Promise<void>;
  /** Makes a durable write that changes no partition, so that the caller can time the disk. */
  probeDisk(): Promise<void>;
  /**
   * Reserves disk space for commands that the caller is about to append. Returns false, and
   * reserves nothing, if their write could fail for lack of space. A failed write stops the node.
   * Urgent commands may use more of the last segment than others.
   */
  reserve(commands: readonly Uint8Array[], isUrgent: boolean): boolean;
  /** Ends all reservations. The caller must have appended or discarded the commands. */
  releaseReserved(): void;
  /**
   * Allows the log to discard the entries up to `upTo`, which a durable snapshot covers. The
   * entries are archived first, so `firstIndex` may advance only later. A pending compaction is not
   * persisted, so the caller must repeat it after a restart.
   */
  compact(partition: PartitionId, snapshot: SnapshotMeta, upTo: LogIndex): void;
  /**
   * Discards the partition's entries up to `through` without archiving them, and resolves when no
   * file of the log holds a byte of those entries. The snapshot last passed to `compact` must cover
   * `through`.
   *
   * The log's files are rewritten for all waiting partitions at once, with a pause of up to ten
   * seconds between two rewrites, so callers should not purge one partition after another. If the
   * promise rejects, for example because the disk is full, the log remains usable and the call can
   * be repeated.
   */
  purge(partition: PartitionId, through: LogIndex): Promise<void>;
  /** Returns the term of the partition's last entry, or of its snapshot if it has no entries. */
  lastTerm(partition: PartitionId): Term;
  stats(): LogStats;
  /** Returns the state of the disk. The call is cheap, and notices freed space within a second. */
  diskSpace(): DiskSpace;
  /** Returns the free bytes of the disk above its reserve, or 0 if space is short. */
  diskHeadroom(): number;
  /** Returns true while disk space is low or exhausted. */
  isStorageFull(): boolean;
  close(): Promise<void>;
}

/**
 * How much space a node has for its log.
 *
 * - `enough`: there is no restriction.
 * - `low`: free space is below the reserve, or the log exceeds its size limit. The remaining space
 *   is kept for commands that add no data.
 * - `exhausted`: the log cannot create another segment, and its last one is nearly used up or had
 *   no room for a reservation. The node must append no further commands.
 */
export type DiskSpace = 'enough' | 'low' | 'exhausted';

/** The findings and repairs of log recovery at startup. */
export interface RecoveryReport {
  /**
   * True if the data directory was empty at startup. If a node with the same name existed before,
   * its votes are lost, so this node must not vote.
   */
  readonly fresh: boolean;
  readonly segments: number;
  readonly records: number;
  /** Number of bytes discarded from an incomplete (torn) write at the end of the log. */
  readonly cutBytes: number;
  /**
   * True if recovery found that log records were lost but cannot tell which partitions they
   * belonged to. A whole partition may have been lost, so every partition created afterwards starts
   * as corrupt.
   */
  readonly unattributed: boolean;
  /** Human-readable descriptions of the damage found and the repairs made. */
  readonly findings: readonly string[];
}

export interface LogStats {
  readonly bytesWritten: number;
  readonly entriesWritten: number;
  readonly syncs: number;
  readonly syncMsLast: number;
  readonly segments: number;
  readonly bytesOnDisk: number;
  readonly tailBytes: number;
  /** Total size in bytes of the log entries that have not been compacted or truncated. */
  readonly liveBytes: number;
  /**
   * True while disk space is low or the log exceeds its size limit. Commands that add data are then
   * rejected.
   */
  readonly storageFull: boolean;
  /**
   * The error that currently prevents archiving or removing old entries, or null if there is none.
   */
  readonly cleaningFault: string | null;
}

/** Thrown when a write or fsync of the log has failed. The node must stop. */
export class LogFailure extends Error {
  override readonly name = 'LogFailure';
}
