import { invariant } from '@metad/foundation';
import type { LogAge, LogTime } from '@metad/foundation';
import type { Lease, Ownership, StoredRecord } from '@metad/eventsourcing';
import type { RecordRows } from './record-rows.js';

/**
 * When times to live end, in the age of the partition.
 *
 * A lease is measured by one leader's clock alone: with the first entry of a new term every lease
 * has its full time again (`grantAll`), so that no change of leader ends one early. That grant is
 * arithmetic, not a walk over the records: a lease ends at the later of what its record says and
 * the moment of the grant plus its time.
 *
 * The schedule is a heap of rows by a time that is at most too early: a renewal does not touch it,
 * and a row found too early goes back in with its real time. Only the leader takes from it; what
 * the others gather is bounded by sweeping when more than half may be stale.
 */
export class LeaseSchedule {
  /** When all leases were last given their full time. */
  granted: Grant = { age: 0 as LogAge, time: 0 as LogTime };
  private heap: Due[] = [];
  private sweepAt = SWEEP_MIN;

  /**
   * `read`: the record of a row. `leasesOf`: its leases alone, none when the record is gone.
   * `bytesOf`: its size.
   */
  constructor(
    private readonly rows: RecordRows,
    private readonly read: (row: number) => StoredRecord,
    private readonly leasesOf: (row: number) => readonly (Lease | null)[],
    private readonly bytesOf: (row: number) => number,
  ) {}

  /** Rows held, stale ones included. */
  get size(): number {
    return this.heap.length;
  }

  /** False when no lease can end: the leader need not measure. */
  get hasLeases(): boolean {
    return this.heap.length > 0;
  }

  /** Another leader measures from now on: every lease has its full time again. */
  grantAll({ age, time }: Grant): void {
    this.granted = { age, time };
  }

  /** Age at which a lease really ends, of which the record says this. */
  endOf({ end, ttlMs }: Lease): LogAge {
    const granted = this.granted.age + ttlMs;
    return (granted > end ? granted : end) as LogAge;
  }

  /** Who owns a record at an age: nobody once the time to live is over. */
  ownershipAt(age: LogAge, { ownership }: StoredRecord): Ownership | null {
    if (ownership === null || ownership.lease === null) return ownership;
    return this.endOf(ownership.lease) <= age ? null : ownership;
  }

  /** The record as people are shown it: with the times at which its leases really end. */
  shown(record: StoredRecord): StoredRecord {
    const lease = record.lease && this.shownLease(record.lease);
    const owned = record.ownership?.lease && this.shownLease(record.ownership.lease);
    if (lease === record.lease && (owned ?? null) === (record.ownership?.lease ?? null)) {
      return record;
    }
    const ownership = record.ownership && { ...record.ownership, lease: owned ?? null };
    return { ...record, lease, ownership };
  }

  /** The record of this row has a lease, which does not end before `at`. */
  add(row: number, at: LogAge): void {
    const scheduledAt = this.rows.scheduledAtOf(row);
    if (scheduledAt !== null && scheduledAt <= at) return;
    // An older, later entry of this row is recognised by its time.
    this.rows.setScheduledAt(row, at);
    this.push({ at, row });
    if (this.heap.length > this.sweepAt) this.sweep();
  }

  /**
   * Records whose lease has ended at age `now`, at most `limit`, and fewer when they are large.
   * Each comes again after `retryMs` unless an entry has ended its lease by then.
   */
  takeDue(now: LogAge, limit: number, retryMs: number): StoredRecord[] {
    invariant(retryMs > 0, 'what is due comes again later, not at once');
    const due: StoredRecord[] = [];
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
          bytes += this.bytesOf(row);
        }
        first.at = (end <= now ? now + retryMs : end) as LogAge;
        this.rows.setScheduledAt(row, first.at);
        this.sink(0);
      }
    }
    return due;
  }

  private shownLease(lease: Lease): Lease {
    const { age, time } = this.granted;
    // Equal where no time was measured between the entry that began the lease and the grant.
    if (age + lease.ttlMs < lease.end) return lease;
    const endsAt = (time + lease.ttlMs) as LogTime;
    return endsAt === lease.endsAt ? lease : { ...lease, endsAt };
  }

  /** When the first lease of the row's record ends; null when it has none. */
  private endOfRow(row: number): LogAge | null {
    let first: LogAge | null = null;
    for (const lease of this.leasesOf(row)) {
      const end = lease && this.endOf(lease);
      if (end !== null && (first === null || end < first)) first = end;
    }
    return first;
  }

  /** Drops what is stale; costs no more than the additions since the last time. */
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

/** A moment in both times of the partition. */
interface Grant {
  readonly age: LogAge;
  readonly time: LogTime;
}

interface Due {
  /** Not later than the end of the row's lease. */
  at: LogAge;
  readonly row: number;
}

const SWEEP_MIN = 1_024;
/** Once the records that are due have so many bytes, the others wait for the next time. */
const DUE_BYTES_MAX = 1024 * 1024;
