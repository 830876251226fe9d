import type { JsonRecordData } from '@metad/eventsourcing';
import type { DeduplicationEntry } from '../deduplication/deduplication-row-store.js';
import type { AcceptedCommandOutcome, RejectedCommandOutcome } from '../outcome.js';

/**
 * The result of one log entry of release 0.1, whose rules differ from today's. `metad migrate`
 * writes it at the index of the original entry, and the state machine applies it without deciding
 * anything. Field names, keys and events have today's form. Times are milliseconds since the epoch.
 */
export interface CarriedEntry {
  /** The log time at which the original entry was applied. */
  readonly time: number;
  readonly commandId: string | null;
  readonly command: string | null;
  readonly actor: string | null;
  readonly reason: string | null;
  /** The error code, if the original entry was a command that was rejected. */
  readonly rejected: string | null;
  readonly changes: readonly CarriedChange[];
  /** The leases that the original entry renewed without an event. They apply after `changes`. */
  readonly renewals?: readonly CarriedRenewal[];
  /**
   * The commands that the original entry executed, whose retries must get the same result. The list
   * is empty for a retry, and can have several elements for a batch of lease renewals.
   */
  readonly commands: readonly CarriedCommand[];
}

interface CarriedRecordName {
  readonly kind: string;
  readonly namespace: string;
  readonly key: string;
}

/** A record of release 0.1, with its owner and leases separated from its value. */
export interface CarriedRecord extends CarriedRecordName {
  readonly version: number;
  readonly value: JsonRecordData;
  readonly ownership: {
    readonly owner: string;
    readonly fence: number;
    readonly lease: CarriedLease | null;
  } | null;
  /** The lease at whose end the record is removed. */
  readonly lease: CarriedLease | null;
  readonly createdAt: number;
  readonly updatedAt: number;
  /** Index of the log entry that last changed the record. */
  readonly index: number;
}

export interface CarriedLease {
  readonly ttlMs: number;
  readonly endsAt: number;
}

/**
 * A migrated event and the record that results from it. The version of a removal is the removed
 * record's version plus one.
 */
export interface CarriedChange extends CarriedRecordName {
  readonly type: string;
  readonly data: JsonRecordData;
  readonly after: CarriedRecord | null;
}

/** The new end of a record's lease or, if the record has none, of its owner's lease. */
export interface CarriedRenewal extends CarriedRecordName {
  readonly endsAt: number;
}

/**
 * A command and its result. `data` and `expect` must be what the state machine would receive if the
 * client sent the command again today, because a retry is recognised by their hash.
 */
export interface CarriedCommand {
  readonly namespace: string;
  readonly command: string;
  readonly commandId: string;
  readonly data: JsonRecordData;
  readonly expect?: JsonRecordData;
  readonly outcome: CarriedOutcome;
}

/** A command's result. Its log index and time are those of the entry that contains it. */
export type CarriedOutcome = (
  | Pick<AcceptedCommandOutcome, 'accepted' | 'changed' | 'version' | 'fence' | 'events'>
  | Pick<RejectedCommandOutcome, 'accepted' | 'rejection'>
) & { readonly record: CarriedRecord | null };

/** The state of a partition of release 0.1 whose log before `index` no longer exists. */
export interface CarriedSnapshot {
  readonly index: number;
  readonly term: number;
  /** The log time of the last entry that the snapshot covers. */
  readonly time: number;
  readonly records: Iterable<CarriedRecord> | AsyncIterable<CarriedRecord>;
  /** The commands that the snapshot remembers, oldest first. */
  readonly commands?: Iterable<CarriedSnapshotCommand>;
  /** The snapshot remembers every command that was applied after this log time. */
  readonly horizon?: number;
}

/**
 * A command in a snapshot of release 0.1. The snapshot has neither the namespace nor the
 * request, but only a hash of both. Retries are answered without the events and the record.
 */
export interface CarriedSnapshotCommand extends Pick<
  DeduplicationEntry,
  'commandId' | 'high' | 'low'
> {
  readonly outcome: { readonly index: number; readonly time: number } & (
    | Pick<AcceptedCommandOutcome, 'accepted' | 'changed' | 'version' | 'fence'>
    | {
        readonly accepted: false;
        readonly rejection: { readonly code: string; readonly rule: string };
      }
  );
}
