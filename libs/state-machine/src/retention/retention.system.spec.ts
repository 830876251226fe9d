import { describe, expect, it } from '@jest/globals';
import { asLogIndex } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '../command-codec.js';
import { decideSystemCommand } from '../system/system-rules.js';
import { StateMachineHarness } from '../testing/state-machine-harness.js';
import type { EraseEntryPayload, RetentionEntryResult } from './erasure.js';
import type { RetainEntryPayload } from './partition-retention.js';
import type { RevisedRetentionPolicy } from './retention-policy.js';

const hourMs = 3_600_000;
const eightSeconds = { keepMs: 8_000, maxEntries: null, revision: 1 };

function partition() {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 3;
  const { machine } = log;
  const write = (count = 1) => {
    for (let n = 0; n < count; n += 1) {
      log.send('PlaceTenant', { tenantId: 'acme', cell: `c${log.entries.length}` });
    }
  };
  const retain = (payload: RetainEntryPayload) =>
    log.commit(encodeJsonLogEntry('retain', log.stamp(), payload));
  const erase = (scope: EraseEntryPayload['scope'], now = false) =>
    log.commit(encodeJsonLogEntry('erase', log.stamp(), { scope, now })) as RetentionEntryResult;
  /** Acts as the leader for `ms` milliseconds, and calls `each` before every round. */
  const lead = (policy: RevisedRetentionPolicy, ms: number, each = () => {}) => {
    for (let passed = 0; passed < ms; passed += 100) {
      log.now += 100;
      each();
      if (machine.isRetainDue(policy, log.term, log.now)) retain({ policy });
    }
  };
  const snapshot = async () => {
    const captured = machine.capture();
    const chunks = [];
    for await (const chunk of captured.chunks()) chunks.push(Buffer.from(chunk));
    captured.release();
    return Buffer.concat(chunks).toString('latin1');
  };
  return { log, machine, write, retain, erase, lead, snapshot };
}

describe('the horizon', () => {
  it('does not exist under the default policy', async () => {
    const { log, write, lead, snapshot } = partition();
    lead({ keepMs: null, maxEntries: null, revision: 0 }, 1_000, write);
    expect(log.entries).toHaveLength(10);
    expect(await snapshot()).not.toMatch(/retention|latestTime/);
  });

  it('keeps at least the period and at most an eighth more', () => {
    const { log, machine, write, lead } = partition();
    lead(eightSeconds, 9_000, write);
    lead(eightSeconds, 20_000, () => {
      write();
      const keptMs = log.now - machine.horizon().at;
      expect(keptMs).toBeGreaterThanOrEqual(8_000);
      expect(keptMs).toBeLessThanOrEqual(9_000);
      expect(machine.futureHorizons().length).toBeLessThanOrEqual(9);
    });
  });

  it('ignores a wall clock that jumps, and a new leader with another monotonic clock', () => {
    const { log, machine, write, lead } = partition();
    lead(eightSeconds, 2_000, write);
    log.wallOffset = 1e11;
    lead(eightSeconds, 2_000, write);
    log.elect();
    log.now += 1e9;
    lead(eightSeconds, 2_000, write);
    expect(machine.horizon().index).toBe(0);
  });

  it('passes the last write of an idle partition, after which no entry is added', () => {
    const { log, machine, write, lead } = partition();
    lead(eightSeconds, 1_500, write);
    const lastWrite = log.applied.findLast(({ changes }) => changes.length > 0)!.index;
    log.elect();
    lead(eightSeconds, 10_000);
    expect(machine.horizon().index).toBeGreaterThanOrEqual(lastWrite);
    log.commit(encodeJsonLogEntry('digest', log.stamp(), { agreed: null }));
    log.elect();
    const { length } = log.entries;
    lead(eightSeconds, 30_000);
    expect(log.entries).toHaveLength(length);
  });

  it.each([3, 40, 350])('keeps close to maxEntries with %i writes per round', (count) => {
    const { machine, write, lead } = partition();
    const policy = { keepMs: null, maxEntries: 100, revision: 1 };
    write(120);
    for (let written = 0; written < 700; written += count) {
      lead(policy, 100, () => write(count));
      const kept = machine.appliedIndex() - machine.horizon().index;
      expect(kept).toBeLessThanOrEqual(100);
      expect(kept).toBeGreaterThanOrEqual(75);
    }
  });

  it.each([
    ['a burst', 1],
    ['the writes before the policy', 0],
  ])('stays in place while a partition is idle after %s', (_, roundsBefore) => {
    const { log, machine, write, lead } = partition();
    const policy = { keepMs: null, maxEntries: 100, revision: 1 };
    lead(policy, roundsBefore * 100);
    write(200);
    lead(policy, 100);
    const [horizon, { length }] = [machine.horizon(), log.entries];
    expect(length - horizon.index).toBe(100);
    lead(policy, 30_000);
    expect(machine.horizon()).toEqual(horizon);
    expect(log.entries).toHaveLength(length);
  });

  it('is not moved by housekeeping entries within the period, also after the next write', () => {
    const { log, machine, write, lead } = partition();
    log.level = 8;
    const policy = { keepMs: 30 * 24 * hourMs, maxEntries: 100, revision: 1 };
    const idle = (days) =>
      lead(policy, days * 2_400, () => {
        log.commit(encodeJsonLogEntry('expiry', log.stamp(), { term: log.term, records: [] }));
        log.now += hourMs;
      });
    const keptWrites = () =>
      log.applied.filter(({ index, changes }) => index > machine.horizon().index && changes[0])
        .length;
    lead(policy, 6_000, write);
    idle(20);
    lead(policy, 1_000, write);
    expect(keptWrites()).toBe(70);
    for (const burst of [40, 3, 350, 20]) {
      idle(1);
      lead(policy, 100, () => write(burst));
      expect(keptWrites()).toBeGreaterThanOrEqual(75);
      expect(keptWrites()).toBeLessThanOrEqual(100);
    }
    idle(35);
    expect(keptWrites()).toBe(0);
  });

  it('does not follow a shorter policy that has been replaced, unless the cluster is restored', () => {
    const { log, machine, write, retain, lead } = partition();
    lead(eightSeconds, 2_000, write);
    retain({ policy: { keepMs: 80_000, maxEntries: null, revision: 2 } });
    log.now += 20_000;
    expect(machine.isRetainDue(eightSeconds, log.term, log.now)).toBe(false);
    retain({ policy: eightSeconds });
    expect(machine.horizon().index).toBe(0);
    log.commit(encodeJsonLogEntry('incarnation', log.stamp(), { versionsSkipped: 1 }));
    lead(eightSeconds, 100);
    expect(machine.horizon().index).toBeGreaterThan(0);
  });

  it('never moves backward or beyond the log', () => {
    const { machine, write, retain } = partition();
    write(5);
    for (const index of [4, 2, 100]) retain({ through: { index: asLogIndex(index), at: index } });
    expect(machine.horizon()).toEqual({ index: 4, at: 4 });
  });

  it('has the latest timestamp of its entries, also across a snapshot', async () => {
    const { log, machine, write, retain, lead } = partition();
    lead(eightSeconds, 2_000, write);
    const latest = machine.logTime();
    log.wallOffset = -60_000;
    write();
    const restored = await log.restored();
    expect(restored.futureHorizons()).toEqual(machine.futureHorizons());
    retain({ through: 'now' });
    log.commit(encodeJsonLogEntry('digest', log.stamp(), { agreed: null }));
    for (const entry of log.entries.slice(-2)) restored.apply(entry, undefined);
    expect(restored.horizon()).toEqual({ index: log.entries.length - 1, at: latest });
    expect(restored.mark).toEqual(machine.mark);
  });
});

describe('an erasure', () => {
  const secret = { tenantId: 'secret-id', cell: 'secret-value' };
  const record = { namespace: 'prod', kind: 'tenant', key: 'secret-id' };

  it.each([[record], [{ namespace: 'prod' }]])(
    'of %j is rejected while the record exists',
    (scope) => {
      const { log, machine, erase } = partition();
      log.send('PlaceTenant', secret);
      expect(erase(scope, true).existingRecords).toBe(1);
      expect(log.applied.at(-1)?.erased).toBeUndefined();
      expect(machine.horizon().index).toBe(0);
    },
  );

  it.each([1, 3])('leaves nothing of a record written at level %i in a snapshot', async (level) => {
    const { log, machine, write, erase, snapshot } = partition();
    log.send('PlaceTenant', secret, { level });
    log.send('PlaceTenant', secret, { level, expect: { version: 99 } });
    log.send('EvictTenant', { tenantId: secret.tenantId }, { level });
    write();
    expect(await snapshot()).toContain('secret-value');
    const { index } = erase(record, true);
    expect(await snapshot()).not.toContain('secret');
    expect(log.applied.at(-1)).toMatchObject({ index, erased: record });
    expect(machine.horizon().index).toBe(index);
  });

  it('does not let a retried command create the record again', () => {
    const { log, machine, erase } = partition();
    const commandId = log.freshId();
    log.send('PlaceTenant', secret, { commandId });
    log.send('EvictTenant', { tenantId: secret.tenantId });
    erase(record);
    expect(log.send('PlaceTenant', secret, { commandId })).toMatchObject({
      duplicate: true,
      outcome: { accepted: true, brief: true, record: null },
    });
    expect(machine.lookup('tenant', 'prod', 'secret-id')).toBeNull();
  });
});

describe('the retention policy', () => {
  const set = { type: 'SetRetention', keepMs: 8_000, maxEntries: null } as const;
  const began = { disks: { n1: 'd1' }, partitions: 1 } as never;
  const cluster = (featureLevel: number) =>
    decideSystemCommand(null, {
      type: 'InitCluster',
      clusterId: 'c',
      incarnation: 'a',
      began,
      featureLevel,
    }).state;

  it('requires feature level 3', () => {
    expect(decideSystemCommand(cluster(2), set).refusal?.rule).toBe('feature-level');
  });

  it('keeps its revision when it is set again, and when the cluster is restored', () => {
    const twice = decideSystemCommand(decideSystemCommand(cluster(3), set).state, set).state;
    const { state } = decideSystemCommand(twice, {
      type: 'BeginIncarnation',
      from: 'a',
      incarnation: 'b',
      clusterId: 'c',
      disks: { n1: 'd2' },
      expected: [],
      featureLevel: 3,
    });
    expect(state?.retention).toEqual(eightSeconds);
  });
});
