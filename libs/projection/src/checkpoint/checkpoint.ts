import type { LogIndex, LogTime, PartitionId, Term } from '@metad/foundation';
import type { RowDigest } from '../table/row-digest.js';

/**
 * The last log entry of a partition that a projection version has applied, and the digest of its
 * rows at that entry. A checkpoint is committed in the same transaction as the rows.
 */
export interface Checkpoint {
  readonly index: LogIndex;
  readonly term: Term;
  /** Log time of the entry at `index`. */
  readonly time: LogTime;
  readonly digest: RowDigest;
}

/** The primary key of a row in the checkpoint table. */
interface CheckpointKey {
  readonly projection: string;
  readonly version: number;
  readonly partition: PartitionId;
}

/** The in-memory position of one projection version in the log of one partition. */
export class Cursor {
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

/** The positions of a cursor before and after a batch, for the update of its stored checkpoint. */
export interface CheckpointMove {
  readonly cursor: Cursor;
  readonly from: Checkpoint;
  readonly to: Checkpoint;
}

/** Thrown when another writer has written first. The caller must reload its checkpoints. */
export class FencedError extends Error {
  override readonly name = 'FencedError';

  constructor(detail: string) {
    super(`conflict with another writer: ${detail}`);
  }
}

/**
 * Thrown when the database no longer holds what this node wrote, because it lost its last commits,
 * was replaced by an older copy, or has other live tables. All cached state must be discarded.
 */
export class DatabaseWentBack extends Error {
  override readonly name = 'DatabaseWentBack';

  constructor(detail: string) {
    super(`the database has lost committed data: ${detail}`);
  }
}
