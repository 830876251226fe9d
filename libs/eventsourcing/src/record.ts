import type { ChangeOrigin } from '@metad/contract';
import type { CumulativeLeaderTimeMs, LogIndex, LogTime } from '@metad/foundation';

/** The data of a record or event. It contains only JSON values and is never mutated. */
export type JsonRecordData = Readonly<Record<string, unknown>>;

/**
 * An active lease (time to live). Depending on where the lease is attached, its expiry either
 * deletes a record or removes the record's owner.
 */
export interface Lease {
  readonly ttlMs: number;
  /**
   * The time at which the lease expires, measured on the partition's elapsed-time clock instead of
   * the wall clock.
   */
  readonly end: CumulativeLeaderTimeMs;
  /**
   * The wall-clock time at which the lease expires, for display only. It is based on the clock of
   * the leader that granted the lease.
   */
  readonly endsAt: LogTime;
  /**
   * The lease expiry time that is written to the SQL tables. This time is never later than the real
   * expiry. To avoid an SQL write for most renewals, a renewal updates this time only after half of
   * the time to live has passed.
   */
  readonly shownEnd: LogTime;
}

/** The owner of a record, with its fencing token and lease. */
export interface RecordOwnerLease {
  readonly owner: string;
  /** The fencing token. It equals the version that the record got when this owner acquired it. */
  readonly fence: number;
  /** The lease that limits how long the owner holds the record, or null if there is no limit. */
  readonly lease: Lease | null;
}

/**
 * A record as stored in a partition's state machine. The object is immutable: every change creates
 * a new object.
 */
export interface StoredRecord<V extends JsonRecordData = JsonRecordData> {
  readonly kind: string;
  readonly namespace: string;
  /**
   * The record's key, unique within its kind and namespace: `acme` for a tenant, `acme/db-1` for a
   * resource.
   */
  readonly key: string;
  /**
   * The record's version. Versions come from a counter that is shared by the whole partition, so
   * the version for a given key always increases and is never reused.
   */
  readonly version: number;
  /** The record's user-defined fields, as declared by the record's kind (its type). */
  readonly value: V;
  /** The record's current ownership, or null if it has no owner. */
  readonly ownership: RecordOwnerLease | null;
  /** The lease whose expiry removes the record, or null if the record does not expire. */
  readonly lease: Lease | null;
  readonly createdAt: LogTime;
  readonly updatedAt: LogTime;
  /** Log index of the entry that last changed the record. */
  readonly index: LogIndex;
  /** Set on a record that is loaded into the SQL tables, if its kind has `history: false`. */
  readonly hasNoHistory?: true;
}

/**
 * One applied event, together with the state of the affected record before and after the event.
 * Projections update their tables from these changes.
 */
export interface RecordChange {
  /** The name of the event, such as `ResourceAssigned`. */
  readonly type: string;
  readonly kind: string;
  readonly namespace: string;
  readonly key: string;
  /**
   * The version of the record after the change. If the change deleted the record, this is the
   * version number assigned to the deletion.
   */
  readonly version: number;
  readonly data: JsonRecordData;
  readonly before: StoredRecord | null;
  readonly after: StoredRecord | null;
  /** Set if the record's kind had `history: false` when the change was applied. */
  readonly hasNoHistory?: true;
  /** Set if the change has its own command id, because its entry carries several commands. */
  readonly commandId?: string;
  /** Absent if it would be empty, and in every entry below feature level 10. */
  readonly origin?: ChangeOrigin;
  /** Set on the deletion that a watch receives in place of an erased one. It holds only the record's key. */
  readonly isErased?: true;
}

/**
 * Type of the internal event that updates a record's expiry time in the SQL tables after a lease
 * renewal. The event changes nothing else. See `Lease.shownEnd`.
 */
export const LEASE_PROLONGED_EVENT_TYPE = 'LeaseProlonged';
