import type { LogAge, LogIndex, LogTime } from '@metad/foundation';

/** The data of a record or event. It contains only JSON values and is never mutated. */
export type Value = Readonly<Record<string, unknown>>;

/** A running time to live, either of a record or of its ownership. */
export interface Lease {
  readonly ttlMs: number;
  /** The partition age (the partition's elapsed-time clock) at which the lease expires. */
  readonly end: LogAge;
  /**
   * The expiry as a wall-clock time for display, by the clock of the leader that granted the lease.
   */
  readonly endsAt: LogTime;
  /**
   * The expiry time shown in projection tables, which is never later than the real one. A renewal
   * advances it only after half of the time to live has passed, so that most heartbeats write no
   * rows.
   */
  readonly shownEnd: LogTime;
}

/** The owner of a record, with its fencing token and lease. */
export interface Ownership {
  readonly owner: string;
  /** The fencing token: the version of the change that granted the ownership. */
  readonly fence: number;
  /** The lease on the ownership, or null if the ownership does not expire. */
  readonly lease: Lease | null;
}

/** One record of one kind in a partition's state. Immutable: a change makes a new object. */
export interface StoredRecord<V extends Value = Value> {
  readonly kind: string;
  readonly namespace: string;
  /**
   * The record's key, unique within its kind and namespace: `acme` for a tenant, `acme/db-1` for a
   * resource.
   */
  readonly key: string;
  /**
   * The record's version, taken from the partition's change counter. It increases and never repeats
   * for a key.
   */
  readonly version: number;
  /** The record's fields, as declared by its kind. */
  readonly value: V;
  /** The record's current ownership, or null if it has no owner. */
  readonly ownership: Ownership | null;
  /** The lease whose expiry removes the record, or null if the record does not expire. */
  readonly lease: Lease | null;
  readonly createdAt: LogTime;
  readonly updatedAt: LogTime;
  /** Log index of the entry that last changed the record. */
  readonly index: LogIndex;
}

/** One applied event with the record before and after it, which is all that a projection needs. */
export interface RecordChange {
  /** The event type as declared by the kind, such as `ResourceAssigned`. */
  readonly type: string;
  readonly kind: string;
  readonly namespace: string;
  readonly key: string;
  /** The version of the record after the change, or the version of its removal. */
  readonly version: number;
  readonly data: Value;
  readonly before: StoredRecord | null;
  readonly after: StoredRecord | null;
}

/** The type of a change that only advances the lease expiry shown in tables (`Lease.shownEnd`). */
export const LEASE_PROLONGED_EVENT = 'LeaseProlonged';
