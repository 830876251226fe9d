import type { LogIndex, LogTime, PartitionId, Term } from '@metad/foundation';
import type { RecordChange } from './record.js';

/**
 * The result of applying one committed log entry, as passed to event consumers. Consumers receive
 * exactly one result per log index, so that they can track their position in the log. This includes
 * entries that produce no events, such as no-ops, membership changes, rejected commands and lease
 * renewals.
 */
export interface AppliedEntry {
  readonly partition: PartitionId;
  readonly index: LogIndex;
  readonly term: Term;
  /**
   * The timestamp of the log entry. A no-op entry repeats the timestamp of the previous entry.
   * Timestamps must not be used to order entries.
   */
  readonly time: LogTime;
  readonly commandId: string | null;
  readonly command: string | null;
  /**
   * The name that the command's sender supplied to identify itself. The server does not verify this
   * name.
   */
  readonly actor: string | null;
  /** The authenticated caller, such as `token:billing` or `nats:ann`; null if there was none. */
  readonly provedBy: string | null;
  readonly reason: string | null;
  readonly changes: readonly RecordChange[];
  /**
   * The lease renewals in this log entry that change a record's expiry time in the SQL tables.
   * These renewals are not published as events.
   */
  readonly prolonged: readonly RecordChange[];
  /** The error code if the command was rejected when it was applied, otherwise null. */
  readonly rejected: string | null;
  /**
   * Set only on an accepted `erase` entry. Consumers must delete the matching history. With
   * `onlyReadModels`, metad's own tables have none.
   */
  readonly erased?: ErasureScope & { readonly onlyReadModels?: true };
  /** Set only on an entry that commits a part of a transaction which involves other partitions. */
  readonly link?: EntryLink;
}

/** Returns the id of the command that made one of the entry's changes. */
export const commandIdOf = (change: RecordChange, entry: AppliedEntry): string | null =>
  change.commandId ?? entry.commandId;

interface LogPlace {
  readonly partition: PartitionId;
  readonly index: LogIndex;
}

/**
 * The entries of other partitions that a reader needs along with this one to see whole
 * transactions.
 */
export interface EntryLink {
  /** The index of the entry that prepared the part which this entry commits. */
  readonly part: LogIndex;
  /** The entries on which this entry depends. They were committed before it. */
  readonly needs: readonly LogPlace[];
  /** If this entry is the decision, the entries that prepared the other parts, which commit later. */
  readonly others: readonly LogPlace[];
}

/** The subject of an erasure: one deleted record, or a whole namespace if `kind` and `key` are absent. */
export interface ErasureScope {
  readonly namespace: string;
  readonly kind?: string;
  readonly key?: string;
}
