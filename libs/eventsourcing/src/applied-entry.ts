import type { LogIndex, LogTime, PartitionId, Term } from '@metad/foundation';
import type { RecordChange } from './record.js';

/**
 * The result of applying one committed log entry, as passed to event consumers. Every index appears
 * exactly once, even if the entry changed nothing (a no-op, membership change, rejection or
 * renewal), so that cursors advance over every entry.
 */
export interface AppliedEntry {
  readonly partition: PartitionId;
  readonly index: LogIndex;
  readonly term: Term;
  /** The entry's timestamp; a no-op repeats the previous one. It must not be used for ordering. */
  readonly time: LogTime;
  readonly commandId: string | null;
  readonly command: string | null;
  /** The name that the caller gave for itself, which is not verified. */
  readonly actor: string | null;
  /** The authenticated caller, such as `token:billing` or `nats:ann`; null if there was none. */
  readonly provedBy: string | null;
  readonly reason: string | null;
  readonly changes: readonly RecordChange[];
  /**
   * Lease renewals that update the expiry time shown in projection tables. They are not published
   * as events.
   */
  readonly prolonged: readonly RecordChange[];
  /** The error code if the command was rejected when it was applied, otherwise null. */
  readonly rejected: string | null;
}
