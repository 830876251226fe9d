import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { asCumulativeLeaderTimeMs, asLogTime } from '@metad/foundation';
import { createTestRecord } from '@metad/eventsourcing/testing';
import type { Lease, StoredRecord } from '@metad/eventsourcing';
import { LeaseSchedule } from './lease-schedule.js';
import { RecordRows } from './record-rows.js';

const leaseTo = (end: number, ttlMs = 0): Lease => ({
  ttlMs,
  end: asCumulativeLeaderTimeMs(end),
  endsAt: asLogTime(end),
  shownEnd: asLogTime(end),
});
const record = (key: string, end: number, ttlMs = 0): StoredRecord =>
  createTestRecord({ kind: 'instance', key, lease: leaseTo(end, ttlMs) });
/** Test fixture of record rows that have leases. */
class Leases {
  readonly rows = new RecordRows();
  readonly held = new Map<number, StoredRecord>();
  bytes = 100;
  readonly schedule = new LeaseSchedule(
    this.rows,
    (row) => this.held.get(row) as StoredRecord,
    (row) => [this.held.get(row)?.lease ?? null],
    () => this.bytes,
  );
  private readonly numbers = new Map<string, number>();

  set(key: string, leaseEnd: number, ttlMs = 0): void {
    const { rows } = this;
    const row = this.numbers.get(key) ?? rows.take(0);
    this.numbers.set(key, row);
    this.held.set(row, record(key, leaseEnd, ttlMs));
    this.schedule.add(row, asCumulativeLeaderTimeMs(leaseEnd));
  }

  remove(key: string): void {
    const row = this.numbers.get(key);
    if (row === undefined) return;
    this.rows.release(row);
    this.held.delete(row);
    this.numbers.delete(key);
  }

  /** Returns the keys of the expired records, found by a simple scan. */
  over(now: number): string[] {
    const records = [...this.held.values()];
    return records.filter(({ lease }) => Number(lease?.end) <= now).map(({ key }) => key);
  }
}

describe('the lease schedule', () => {
  it('finds exactly the expired leases after any additions, renewals and removals', () => {
    const change = fc.record({
      slot: fc.nat(9),
      to: fc.oneof(fc.integer({ min: 1, max: 1_000 }), fc.constant(null)),
    });
    fc.assert(
      fc.property(fc.array(change, { maxLength: 60 }), fc.nat(1_000), (changes, now) => {
        const leases = new Leases();
        for (const { slot, to } of changes) {
          if (to === null) leases.remove(`i${slot}`);
          else leases.set(`i${slot}`, to);
        }
        const { schedule } = leases;
        const wanted = leases.over(now);
        const due = schedule
          .takeDue(asCumulativeLeaderTimeMs(now), 100, 5_000)
          .map(({ key }) => key);
        expect(due.sort()).toEqual(wanted.sort());
        expect(schedule.takeDue(asCumulativeLeaderTimeMs(now), 100, 5_000)).toEqual([]);
      }),
      { numRuns: 2_000 },
    );
  });

  it('returns large records in smaller batches', () => {
    const leases = new Leases();
    leases.bytes = 64 * 1024;
    for (let at = 0; at < 40; at += 1) leases.set(`i${at}`, at + 1);
    const taken = [1, 2, 3].map(
      () => leases.schedule.takeDue(asCumulativeLeaderTimeMs(50), 100, 5_000).length,
    );
    expect(taken).toEqual([16, 16, 8]);
  });

  it('stays small on a follower, because stale rows are swept', () => {
    const leases = new Leases();
    for (let at = 0; at < 50_000; at += 1) {
      leases.set(`i${at}`, at + 1);
      leases.remove(`i${at}`);
    }
    expect(leases.schedule.size).toBeLessThanOrEqual(1_025);
  });

  it('ends no lease until its full TTL has passed since the last leader change', () => {
    const { schedule } = new Leases();
    const held = record('i', 500, 500);
    const end = () => schedule.endOf(held.lease as Lease);
    expect([end(), schedule.shown(held).lease?.endsAt]).toEqual([500, 500]);
    schedule.grantAll({ age: asCumulativeLeaderTimeMs(490), time: asLogTime(80_000) });
    expect([end(), schedule.shown(held).lease?.endsAt]).toEqual([990, 80_500]);
  });
});
