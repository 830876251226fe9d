import type { LogIndex, Term } from '@metad/foundation';

/** The write of a Ready that the driver has taken but not yet reported as durable. */
export interface PendingWrite {
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly snapshotIndex: LogIndex;
  /** The term this write makes durable, or 0 when it carries no term or vote. */
  readonly hardTerm: Term;
  /**
   * The last index that this write makes stable. It is lowered if a conflicting suffix is truncated
   * meanwhile, because the write does not cover the replacement entries. Comparing index and term
   * would not suffice: entry A may be replaced by B and then by A again.
   */
  validUpTo: LogIndex;
  /** The next pending write in the queue, which is usually null. */
  next: PendingWrite | null;
}
