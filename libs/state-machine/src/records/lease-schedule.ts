import { invariant } from '@metad/foundation';
import type { CumulativeLeaderTimeMs, LogTime } from '@metad/foundation';
import type { Lease, RecordOwnerLease, StoredRecord } from '@metad/eventsourcing';
import type { RecordRows } from './record-rows.js';

/**
 * Time that a holder has to find a new leader and renew its lease, unless the lease's TTL is
 * shorter. This is a replicated rule, so changing it requires a new feature level.
 */
export const LEASE_GRACE_MS = 5_000;

/**
 * Tracks when leases expire, by the partition's elapsed-time clock (its age).
 *
 * Two events extend leases. Neither modifies any record; `endOf` derives the real expiry from the
 * stored one.
 *
 * - A restart (`grantAll`) gives every lease its full TTL again. It follows a restore and, below
 *   feature level 3, every leader change.
 * - A grace period (`beginGrace`) follows every leader change from level 3 on. No lease ends during
 *   it, but no lease is extended by more than one grace period in total between two renewals.
 *
 * The schedule is a min-heap of records, ordered by a time that is never later than the real
 * expiry. A renewal does not update the heap. A record that reaches the top too early is reinserted
 * with its real expiry. Followers never take records from the heap, so stale entries are also
 * removed whenever they may make up more than half of it.
 */
export class LeaseSchedule {
  /** The last time at which every lease restarted with its full TTL. */
  granted: Grant = { age: 0 as CumulativeLeaderTimeMs, time: 0 as LogTime };
  /** The start of the last grace period, or null if there has been none since the last restart. */
  grace: Grant | null = null;
  private heap: Due[] = [];
  private sweepAt = SWEEP_MIN;

  /**
   * Each callback looks up a record by its row number in the record store. `read` returns the
   * record, `leasesOf` returns its leases (none if the record was removed), and `bytesOf` returns
   * the size of what its expiry changes. In `counted`, that function remembers the records that count
   * only once in a batch of expiries.
   */
  constructor(
    private readonly rows: RecordRows,
    private readonly read: (row: number) => StoredRecord,
    private readonly leasesOf: (row: number) => readonly (Lease | null)[],
    private readonly bytesOf: (row: number, counted: Set<string>) => number,
  ) {}

  /**
   * Number of scheduled lease expiry checks, including obsolete checks that have not been removed
   * yet.
   */
  get size(): number {
    return this.heap.length;
  }

  /** False if no lease is scheduled, in which case the leader need not check for expiries. */
  get hasLeases(): boolean {
    return this.heap.length > 0;
  }

  /** A lower bound for the next expiry, or null if no lease is scheduled. */
  get nextCheckAt(): CumulativeLeaderTimeMs | null {
    return this.heap[0]?.at ?? null;
  }

  /** Restarts every lease with its full TTL. */
  grantAll({ age, time }: Grant): void {
    this.granted = { age, time };
    this.grace = null;
  }

  /** Starts the grace period that follows a leader change. */
  beginGrace({ age, time }: Grant): void {
    this.grace = { age, time };
  }

  /**
   * Returns when a lease expires, by the partition's elapsed-time clock. The result accounts for
   * the last restart and the last grace period.
   */
  endOf({ end, ttlMs }: Lease): CumulativeLeaderTimeMs {
    const due = Math.max(end, this.granted.age + ttlMs);
    if (this.grace === null) return due as CumulativeLeaderTimeMs;
    const graceEnd = Math.min(this.grace.age, due) + Math.min(LEASE_GRACE_MS, ttlMs);
    return Math.max(due, graceEnd) as CumulativeLeaderTimeMs;
  }

  /**
   * Returns a record's ownership (owner and fencing token) at elapsed time `age`, or null if the
   * record has no owner or the owner's lease has expired by then.
   */
  ownershipAt(age: CumulativeLeaderTimeMs, { ownership }: StoredRecord): RecordOwnerLease | null {
    if (ownership === null || ownership.lease === null) return ownership;
    return this.endOf(ownership.lease) <= age ? null : ownership;
  }

  /**
   * Returns the record as clients should see it, with lease expiry times that account for the last
   * leader change.
   */
  shown<Leased extends Pick<StoredRecord, 'lease' | 'ownership'>>(record: Leased): Leased {
    const lease = record.lease && this.shownLease(record.lease);
    const owned = record.ownership?.lease && this.shownLease(record.ownership.lease);
    if (lease === record.lease && (owned ?? null) === (record.ownership?.lease ?? null)) {
      return record;
    }
    const ownership = record.ownership && { ...record.ownership, lease: owned ?? null };
    return { ...record, lease, ownership };
  }

  /**
   * Schedules a lease expiry check at time `at` for the record in `row`. `at` must not be later
   * than the lease's expiry.
   */
  add(row: number, at: CumulativeLeaderTimeMs): void {
    const scheduledAt = this.rows.scheduledAtOf(row);
    if (scheduledAt !== null && scheduledAt <= at) return;
    // Store the new check time with the record. Any older check for this record stays in the
    // min-heap, but is ignored because its time differs from the stored time.
    this.rows.setScheduledAt(row, at);
    this.push({ at, row });
    if (this.heap.length > this.sweepAt) this.sweep();
  }

  /**
   * Returns up to `limit` records whose lease has expired at elapsed time `now`, stopping early at
   * 1 MiB of records. A record is returned again after `retryMs` if no log entry has ended its
   * lease by then.
   */
  takeDue(now: CumulativeLeaderTimeMs, limit: number, retryMs: number): StoredRecord[] {
    invariant(retryMs > 0, 'the retry delay for lease expiries must be positive');
    const due: StoredRecord[] = [];
    const counted = new Set<string>();
    let bytes = 0;
    while (due.length < limit && bytes < DUE_BYTES_MAX) {
      const first = this.heap[0];
      if (first === undefined || first.at > now) break;
      const { row } = first;
      const isStale = this.rows.scheduledAtOf(row) !== first.at;
      const end = isStale ? null : this.endOfRow(row);
      if (end === null) {
        if (!isStale) this.rows.setScheduledAt(row, null);
        this.pop();
      } else {
        if (end <= now) {
          due.push(this.read(row));
          bytes += this.bytesOf(row, counted);
        }
        first.at = (end <= now ? now + retryMs : end) as CumulativeLeaderTimeMs;
        this.rows.setScheduledAt(row, first.at);
        this.sink(0);
      }
    }
    return due;
  }

  private shownLease(lease: Lease): Lease {
    const { age, time } = this.grace ?? this.granted;
    // The expiry time stored in a lease is still correct only if the lease started after the last
    // leader change. If both have the same timestamp, the lease started first.
    if (age + lease.ttlMs < lease.end) return lease;
    const endsAt = (time + this.endOf(lease) - age) as LogTime;
    return endsAt === lease.endsAt ? lease : { ...lease, endsAt };
  }

  /** Returns the earliest expiry among the leases of a row's record, or null if it has no lease. */
  private endOfRow(row: number): CumulativeLeaderTimeMs | null {
    let first: CumulativeLeaderTimeMs | null = null;
    for (const lease of this.leasesOf(row)) {
      const end = lease && this.endOf(lease);
      if (end !== null && (first === null || end < first)) first = end;
    }
    return first;
  }

  /**
   * Removes obsolete expiry checks from the min-heap. The cost is proportional to the number of
   * checks added since the previous call.
   */
  private sweep(): void {
    const kept: Due[] = [];
    for (const due of this.heap) {
      const { row } = due;
      if (this.rows.scheduledAtOf(row) !== due.at) continue;
      if (this.endOfRow(row) !== null) kept.push(due);
      else this.rows.setScheduledAt(row, null);
    }
    this.heap = kept;
    for (let at = (kept.length >> 1) - 1; at >= 0; at -= 1) this.sink(at);
    this.sweepAt = Math.max(SWEEP_MIN, kept.length * 2);
  }

  private push(due: Due): void {
    const { heap } = this;
    let at = heap.length;
    heap.push(due);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as Due;
      if (above.at <= due.at) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = due;
  }

  private pop(): void {
    const last = this.heap.pop() as Due;
    if (this.heap.length === 0) return;
    this.heap[0] = last;
    this.sink(0);
  }

  private sink(from: number): void {
    const { heap } = this;
    const due = heap[from] as Due;
    let at = from;
    for (;;) {
      let child = at * 2 + 1;
      if (child >= heap.length) break;
      const right = heap[child + 1];
      if (right !== undefined && right.at < (heap[child] as Due).at) child += 1;
      const below = heap[child] as Due;
      if (below.at >= due.at) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = due;
  }
}

/** A point in time on both of a partition's clocks: elapsed time (`age`) and wall-clock time. */
interface Grant {
  readonly age: CumulativeLeaderTimeMs;
  readonly time: LogTime;
}

interface Due {
  /**
   * Time at which to check the record's lease, by the partition's elapsed-time clock. Never later
   * than the lease's expiry.
   */
  at: CumulativeLeaderTimeMs;
  readonly row: number;
}

const SWEEP_MIN = 1_024;
/** Size limit for one batch of expired records. The remaining records wait for the next batch. */
const DUE_BYTES_MAX = 1024 * 1024;
