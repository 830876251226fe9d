import { describe, expect, it } from '@jest/globals';
import fc from 'fast-check';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from './command-codec.js';
import { LEASE_GRACE_MS } from './records/lease-schedule.js';
import { StateMachineHarness } from './testing/state-machine-harness.js';

const db1 = { tenantId: 'acme', resourceId: 'db-1' };

function claimedLog(ttlMs = 8_000, level = 3) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = level;
  log.send('AssignResource', { ...db1, node: 'n1' });
  const claim = () => log.send('ClaimOwnership', { ...db1, owner: 'a', ttlMs });
  claim();
  const ownership = (machine = log.machine) =>
    machine.lookup('resource', 'prod', 'acme/db-1')?.ownership ?? null;
  /** Checks that the lease is shown to end, and does end, exactly `ms` from now. */
  const expectEndAfter = (ms: number) => {
    expect(ownership()?.lease?.endsAt).toBe(log.now + log.wallOffset + ms);
    log.now += ms - 1;
    expect(log.expire()).toBe(0);
    log.now += 1;
    expect(log.expire()).toBe(1);
  };
  return { log, claim, ownership, expectEndAfter };
}

describe('a lease at feature level 3', () => {
  it('keeps its end when the leader changes early, whatever the new wall clock reads', () => {
    const { log, expectEndAfter } = claimedLog();
    log.wallOffset = 2 * 86_400_000;
    log.handOver(1_000);
    expectEndAfter(7_000);
  });

  it('leaves its holder a grace period after a late leader change', () => {
    const { log, expectEndAfter } = claimedLog();
    log.handOver(7_900);
    expectEndAfter(LEASE_GRACE_MS);
  });

  it('has a grace period of at most its TTL', () => {
    const { log, expectEndAfter } = claimedLog(1_000);
    log.handOver(900);
    expectEndAfter(1_000);
  });

  it('has another grace period after a renewal', () => {
    const { log, claim, ownership, expectEndAfter } = claimedLog();
    const fence = ownership()?.fence;
    log.handOver(7_900);
    log.handOver(4_000);
    claim();
    expect(ownership()?.fence).toBe(fence);
    log.handOver(7_900);
    expectEndAfter(LEASE_GRACE_MS);
  });

  it('ends between its TTL and one grace period later, however the leader changes', () => {
    const step = fc.record({ ms: fc.integer({ min: 0, max: 4_000 }), moves: fc.boolean() });
    const ttls = fc.integer({ min: 1_000, max: 20_000 });
    fc.assert(
      fc.property(ttls, fc.array(step, { minLength: 20, maxLength: 60 }), (ttlMs, steps) => {
        const { log, ownership } = claimedLog(ttlMs);
        const claimedAt = log.now;
        for (const { ms, moves } of steps) {
          if (moves) log.handOver(ms);
          else log.now += ms;
          log.expire();
          const elapsed = log.now - claimedAt;
          if (elapsed < ttlMs) expect(ownership()).not.toBeNull();
          if (elapsed >= ttlMs + Math.min(ttlMs, LEASE_GRACE_MS)) expect(ownership()).toBeNull();
        }
      }),
      { numRuns: 50 },
    );
  });

  it('is not shortened by inherited time that arrives after a renewal', () => {
    const { log, claim, expectEndAfter } = claimedLog();
    const inherited = log.machine.ageAfter(7_000);
    log.elect();
    claim();
    log.commit(
      encodeJsonLogEntry('expiry', log.stamp(), { term: log.term, records: [], inherited }),
    );
    expectEndAfter(8_000);
  });

  it('is not shortened by a leader that had not applied the last term when it measured', () => {
    const { log, claim, expectEndAfter } = claimedLog();
    const inherited = log.machine.ageAfter(7_000);
    log.elect();
    claim();
    log.elect();
    log.commit(
      encodeJsonLogEntry('expiry', log.stamp(), { term: log.term, records: [], inherited }),
    );
    expectEndAfter(8_000);
  });

  it('restarts in full after a restore', () => {
    const { log, expectEndAfter } = claimedLog(60_000);
    log.handOver(50_000);
    log.elect();
    log.commit(encodeJsonLogEntry('incarnation', log.stamp(), { versionsSkipped: 1 }));
    log.handOver(0);
    expectEndAfter(60_000);
  });

  it('keeps the restart that it was given at level 2', () => {
    const { log, expectEndAfter } = claimedLog(60_000, 2);
    log.now += 50_000;
    log.expire();
    log.handOver(5_000);
    log.level = 3;
    log.handOver(10_000);
    expectEndAfter(50_000);
  });

  it('keeps its grace period in a snapshot', async () => {
    const { log, ownership } = claimedLog();
    log.handOver(7_900);
    const copy = await log.restored();
    expect(ownership(copy)).toEqual(ownership());
    const due = (ms: number) => copy.takeDueExpiries(log.term, log.now + ms, 10).length;
    expect([due(LEASE_GRACE_MS - 1), due(LEASE_GRACE_MS)]).toEqual([0, 1]);
  });
});

describe('a lease at feature level 2', () => {
  it('restarts under a new leader, which inherits no time', () => {
    const { log, expectEndAfter } = claimedLog(8_000, 2);
    log.handOver(7_000);
    expect(log.machine.age()).toBe(0);
    expectEndAfter(8_000);
  });
});
