import type { LogIndex, Term } from '@metad/foundation';

/**
 * A pending disk write. The Raft core has requested the write in a `Ready`, and the driver has not
 * yet reported it as durable.
 */
export interface PendingWrite {
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly snapshotIndex: LogIndex;
  /**
   * The Raft term that this write persists, or 0 if the write contains no change of term or vote.
   */
  readonly hardTerm: Term;
  /**
   * The last log index that becomes durable when this write completes. The value is lowered if
   * conflicting entries are truncated during the write, because the write does not contain their
   * replacements. Comparing index and term at completion would not be enough: entry A may be
   * replaced by B and then by A again.
   */
  validUpTo: LogIndex;
  /** The next pending write in the queue, which is usually null. */
  next: PendingWrite | null;
}
