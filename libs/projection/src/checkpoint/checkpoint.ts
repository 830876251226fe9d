import type { LogIndex, LogTime, PartitionId, Term } from '@metad/foundation';
import type { RowDigest } from '../table/row-digest.js';

/**
 * Records how far a projection's tables have been updated in one partition: the last applied log
 * entry, and a digest (checksum) of the rows at that entry. A checkpoint is committed in the same
 * transaction as the rows.
 */
export interface Checkpoint {
  readonly index: LogIndex;
  readonly term: Term;
  /** Timestamp of the log entry at `index`. */
  readonly time: LogTime;
  readonly digest: RowDigest;
}

/** The primary key of a row in the checkpoint table. */
interface CheckpointKey {
  readonly projection: string;
  readonly version: number;
  readonly partition: PartitionId;
}

/**
 * The in-memory copy of a checkpoint: the last log entry of one partition that has been processed
 * for one version of a projection's tables.
 */
export class ProjectionCursor {
  readonly projection: string;
  readonly version: number;
  readonly partition: PartitionId;
  index: LogIndex;
  term: Term;
  time: LogTime;
  readonly digest: RowDigest;

  constructor(name: CheckpointKey, start: Checkpoint) {
    this.projection = name.projection;
    this.version = name.version;
    this.partition = name.partition;
    this.index = start.index;
    this.term = start.term;
    this.time = start.time;
    this.digest = start.digest.clone();
  }

  checkpoint(): Checkpoint {
    const { index, term, time } = this;
    return { index, term, time, digest: this.digest.clone() };
  }
}

/** One checkpoint update: the log position of a projection before a write batch and after it. */
export interface CheckpointUpdate {
  readonly cursor: ProjectionCursor;
  readonly from: Checkpoint;
  readonly to: Checkpoint;
  /** The new value of the column `is_whole`. If it is absent, the column keeps its value. */
  readonly isWhole?: boolean | undefined;
}

/**
 * Thrown when a write to a projection's tables conflicts with a write that another node committed
 * first. The caller must reload its checkpoints from the database.
 */
export class FencedError extends Error {
  override readonly name = 'FencedError';

  constructor(detail: string) {
    super(`conflict with another writer: ${detail}`);
  }
}

/**
 * Thrown when the database no longer holds what this node wrote. The database may have lost its
 * last commits, been restored from an older copy, or switched to other tables. The node must then
 * discard everything that it has cached about the database.
 */
export class DatabaseWentBack extends Error {
  override readonly name = 'DatabaseWentBack';

  constructor(detail: string) {
    super(`the database has lost committed data: ${detail}`);
  }
}
