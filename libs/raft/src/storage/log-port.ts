/**
 * Defines the interface of a node's write-ahead log, which `wal/` implements on disk.
 *
 * Invariants:
 * - An append with `sync` survives any crash once its promise has resolved.
 * - Damaged records are never returned. A partition that may have lost an acknowledged record is
 *   reported as corrupt, and must not vote or lead until it is refilled from its peers.
 * - After a failed write or sync, every later append fails.
 */
import type { LogIndex, PartitionId, Term } from '@metad/foundation';
import type { Entry, HardState, SnapshotMeta, StoredLog } from '../core/index.js';

/**
 * The damage reason for a partition that is absent from a log that has lost records. The lost
 * records may have belonged to that partition.
 */
export const RECORDS_LOST_REASON = 'records of unknown partitions were lost in this log';

/**
 * The damage reason for a replica that joins an existing partition. Such a replica has lost
 * nothing, but its log and membership may be far out of date. This text is stored in the log and
 * compared, so it must not change.
 */
export const JOINING_REPLICA_REASON = 'new here: it takes in what the others have';

/**
 * One partition's part of a log write, which may be empty. The parts are applied in this order:
 * snapshot, truncation, entries, hard state.
 */
export interface PartitionWrite {
  readonly partition: PartitionId;
  readonly hardState: HardState | null;
  /**
   * A snapshot that replaces the whole stored log, including entries above its index. To keep those
   * entries, pass them again in `entries`. The snapshot file must already be durable.
   */
  readonly snapshot: SnapshotMeta | null;
  /**
   * Consecutive entries to append. Stored entries from their first index on are truncated first.
   */
  readonly entries: readonly Entry[];
}

/** The state of one partition after log recovery. */
export interface RecoveredPartition {
  readonly partition: PartitionId;
  readonly hardState: HardState;
  readonly snapshot: SnapshotMeta;
  /**
   * A `sound` partition can serve. For a `corrupt` one, the log holds only the trustworthy entries,
   * and `hardState` has the highest term seen and no vote. It must not vote or lead until it is
   * refilled from its peers and `heal` is called.
   */
  readonly state: 'sound' | 'corrupt';
  /** Describes the damage, with file and offset. Null if the partition is intact. */
  readonly reason: string | null;
}

/** The disk locations of a range of one partition's entries, as plain data for another thread. */
export interface EntryLocations {
  /** The directory that contains the log's segment files. */
  readonly directory: string;
  /** The log's salt, which seeds the record checksums. */
  readonly salt: number;
  readonly partition: PartitionId;
  /**
   * Record locations in the row format of `RecordLocationIndex`. The first and last record may also
   * hold entries outside the requested range.
   */
  readonly records: Uint32Array;
}

/**
 * A node's write-ahead log, shared by all its partitions. Appended entries are readable
 * immediately, because the tail is in memory, and are durable when the promise of a synced `append`
 * resolves. After a failed write or fsync every append rejects with `LogFailure`, and the node must
 * stop.
 */
export interface NodeLog {
  /** Returns the partitions that were found when the log was opened, sorted by id. */
  recovered(): readonly RecoveredPartition[];
  /** Returns what recovery found and repaired when the log was opened. */
  report(): RecoveryReport;
  /**
   * Creates a partition that recovery did not find, starting at index 0 or at a snapshot. If
   * `damage` is given, the partition must be refilled from its peers before it votes.
   */
  create(partition: PartitionId, snapshot: SnapshotMeta, damage?: string | null): void;
  /** Returns why a partition is corrupt and must not vote or lead, or null if it is intact. */
  damageOf(partition: PartitionId): string | null;
  /**
   * Marks a corrupt partition as repaired. The partition must again hold every entry that it may
   * have acknowledged, and `hardState.term` must exceed every term in which it may have voted.
   */
  heal(partition: PartitionId, hardState: HardState): Promise<void>;
  /**
   * Marks a partition as corrupt although its log is readable, so that it must be refilled from its
   * peers. If `base` is given, all its entries are discarded and the log restarts at that snapshot.
   */
  markCorrupt(partition: PartitionId, base: SnapshotMeta | null, reason: string): Promise<void>;
  /**
   * Returns a durability mark: a signed token that says how far this log is durable. Peers store
   * the mark and send it back, which reveals a disk that was rolled back.
   */
  mark(): Uint8Array;
  /**
   * Returns true if this log issued the durability mark but no longer contains the marked write.
   */
  hasLost(mark: Uint8Array): boolean;
  /**
   * Marks every partition as corrupt, including those created later, because a peer returned a
   * durability mark for a write that this log has lost. The disk was rolled back or lost synced
   * data.
   */
  markAllCorrupt(mark: Uint8Array, reason: string): Promise<void>;
  /** Returns the durability marks of other nodes, as last stored by `keepMarks`. */
  keptMarks(): ReadonlyMap<string, Uint8Array>;
  keepMarks(marks: ReadonlyMap<string, Uint8Array>): Promise<void>;
  /** Returns the stored log of one partition. Every call returns the same object. */
  partition(partition: PartitionId): StoredLog;
  /** Returns the disk locations of the entries [from, to], or null for an in-memory log. */
  entryLocations(partition: PartitionId, from: LogIndex, to: LogIndex): EntryLocations | null;
  /** Writes all partitions' additions with one write and, if `sync`, one fdatasync. */
  append(writes: readonly PartitionWrite[], sync: boolean): Promise<void>;
  /**
   * Allows the entries up to `upTo` to be discarded, because a durable snapshot covers them. They
   * are discarded only after they are archived, so `firstIndex` may advance later. Repeat the call
   * after a restart.
   */
  compact(partition: PartitionId, snapshot: SnapshotMeta, upTo: LogIndex): void;
  /** Returns the term of the partition's last entry, or of its snapshot if it has no entries. */
  lastTerm(partition: PartitionId): Term;
  stats(): LogStats;
  /**
   * Returns true while the disk's soft limit is exceeded, in which case commands that grow the
   * state must be rejected. The call is cheap, and the condition clears when space is freed.
   */
  isStorageFull(): boolean;
  close(): Promise<void>;
}

/** The findings and repairs of log recovery at startup. */
export interface RecoveryReport {
  /** True if the data directory was empty. A node that reuses an old name must then not vote. */
  readonly fresh: boolean;
  readonly segments: number;
  readonly records: number;
  /** Number of bytes discarded from an incomplete (torn) write at the end of the log. */
  readonly cutBytes: number;
  /**
   * True if records were lost whose partition is unknown. A partition that recovery did not find
   * may have existed, so every partition created from now on starts as corrupt.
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
  /** True while the disk's soft limit is exceeded and commands that grow the state are rejected. */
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
