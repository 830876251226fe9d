import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from './command-codec.js';
import { StateMachineHarness } from './testing/state-machine-harness.js';
import { applyResultToError, applyResultToReply } from './testing/reply-of.js';

const db1 = { tenantId: 'acme', resourceId: 'db-1' };
const api1 = { service: 'api', instanceId: 'i-1' };
const address = { address: '10.0.0.1', port: 80 };

function claimedLog(ttlMs = 5_000) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.send('AssignResource', { ...db1, node: 'n1' });
  const claim = (owner: string) => log.send('ClaimOwnership', { ...db1, owner, ttlMs });
  const record = () => log.machine.lookup('resource', 'prod', 'acme/db-1');
  const wait = (ms: number) => (log.now += ms);
  return { log, claim, record, wait };
}

describe('a TTL', () => {
  it('is ended by a log entry, and only after it has run out', () => {
    const { log, claim, record, wait } = claimedLog();
    claim('a');
    wait(4_999);
    expect(log.expire()).toBe(0);
    expect(record()?.ownership?.owner).toBe('a');
    wait(1);
    expect(log.expire()).toBe(1);
    expect(record()?.ownership?.owner).toBeUndefined();
    expect(record()).toMatchObject({ version: 3, ownership: null });
    expect(log.applied.at(-1)?.changes).toMatchObject([{ type: 'OwnershipExpired' }]);
  });

  it('restarts at each renewal, which does not count as a change', () => {
    const { log, claim, record, wait } = claimedLog();
    const first = applyResultToReply(claim('a'));
    wait(4_000);
    const renewal = applyResultToReply(claim('a'));
    expect(renewal).toMatchObject({ outcome: 'applied', version: first.version, events: [] });
    expect(renewal.fence).toBe(first.fence);
    expect(log.applied.at(-1)?.changes).toEqual([]);
    wait(4_000);
    expect(log.expire()).toBe(0);
    wait(1_000);
    expect(log.expire()).toBe(1);
    expect(record()?.ownership?.owner).toBeUndefined();
  });

  it('is extended in the tables once half of it has passed, and never shown too late', () => {
    const { log, claim, record, wait } = claimedLog(10_000);
    claim('a');
    const shown: [number, number][] = [];
    for (let at = 1_000; at <= 20_000; at += 1_000) {
      wait(1_000);
      claim('a');
      for (const { after } of log.applied.at(-1)?.prolonged ?? []) {
        shown.push([at, Number(after?.ownership?.lease?.shownEnd) - log.now]);
      }
      const { endsAt = 0, shownEnd = 0 } = record()?.ownership?.lease ?? {};
      expect(shownEnd).toBeLessThanOrEqual(endsAt);
      expect(endsAt - shownEnd).toBeLessThan(5_000);
    }
    expect(shown).toEqual([5_000, 10_000, 15_000, 20_000].map((at) => [at, 10_000]));
  });

  it('keeps running when other parts of the record change', () => {
    const { log, claim, wait } = claimedLog();
    claim('a');
    wait(3_000);
    log.send('AssignResource', { ...db1, node: 'n2' });
    wait(1_999);
    expect(log.expire()).toBe(0);
    wait(1);
    expect(log.expire()).toBe(1);
  });

  it('may become shorter', () => {
    const { log, wait } = claimedLog();
    log.send('ClaimOwnership', { ...db1, owner: 'a', ttlMs: 3_600_000 });
    log.send('ClaimOwnership', { ...db1, owner: 'a', ttlMs: 1_000 });
    wait(1_001);
    expect(log.expire()).toBe(1);
  });

  it('allows a new claim as soon as it has run out, even before the expiry entry', () => {
    const { log, claim, wait } = claimedLog();
    const first = applyResultToReply(claim('a'));
    expect(applyResultToError(claim('b'))).toMatchObject({
      code: 'ALREADY_OWNED',
      details: { owner: 'a' },
    });
    wait(5_000);
    const second = applyResultToReply(claim('b'));
    expect(second.fence).toBeGreaterThan(first.fence as number);
    expect(log.expire()).toBe(0);
  });

  it("restarts in full under a new leader, whatever that leader's clock reads", () => {
    const { log, claim, record, wait } = claimedLog();
    claim('a');
    wait(4_999);
    log.elect();
    log.now = 17; // Each process has a monotonic clock of its own.
    log.wallOffset = 3_600_000;
    log.expire(); // The new leader's first entry starts the lease clock.
    expect(record()?.ownership?.owner).toBe('a');
    expect(record()?.ownership?.lease?.endsAt).toBe(log.now + log.wallOffset + 5_000);
    wait(4_999);
    expect(log.expire()).toBe(0);
    wait(1);
    expect(log.expire()).toBe(1);
  });

  it('is not ended by an expiry entry from an earlier term', () => {
    const { log, claim, record, wait } = claimedLog();
    claim('a');
    wait(5_000);
    const payload = { term: log.term, records: [expiring(record())] };
    log.elect();
    log.commit(encodeJsonLogEntry('expiry', log.stamp(), payload));
    expect(record()?.ownership?.owner).toBe('a');
  });

  it('is not ended if the record changed after the leader proposed the expiry', () => {
    const { log, claim, record, wait } = claimedLog();
    claim('a');
    wait(5_000);
    const seen = expiring(record());
    log.send('AssignResource', { ...db1, node: 'n2' });
    const payload = { term: log.term, records: [seen] };
    log.commit(encodeJsonLogEntry('expiry', log.stamp(), payload));
    expect(record()?.ownership?.owner).toBe('a');
    wait(1);
    expect(log.expire()).toBe(1);
  });

  it('survives a snapshot', async () => {
    const { log, claim, wait } = claimedLog();
    claim('a');
    wait(2_000);
    claim('a');
    const copy = await log.restored();
    expect(copy.lookup('resource', 'prod', 'acme/db-1')).toEqual(
      log.machine.lookup('resource', 'prod', 'acme/db-1'),
    );
    wait(5_000);
    expect(copy.takeDueExpiries(log.term, log.now, 10)).toEqual(
      log.machine.takeDueExpiries(log.term, log.now, 10),
    );
  });

  it('has its expiry proposed again only after a delay, and not once it has ended', () => {
    const { log, claim, wait } = claimedLog();
    claim('a');
    wait(5_000);
    const due = (at: number) =>
      log.machine.takeDueExpiries(log.term, log.now + at, 10, 1_000).length;
    expect([due(0), due(999), due(1_000)]).toEqual([1, 0, 1]);
  });
});

describe('RenewInstances', () => {
  const registered = () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    for (const instanceId of ['i-1', 'i-2', 'i-3']) {
      log.send('RegisterInstance', { ...api1, instanceId, ...address, ttlMs: 1_000 });
    }
    return log;
  };
  const renewal = { service: 'api', instanceIds: ['i-1', 'gone', 'i-3'] };

  it('renews existing instances and reports missing ones', () => {
    const log = registered();
    log.now += 900;
    expect(applyResultToReply(log.send('RenewInstances', renewal))).toMatchObject({
      outcome: 'applied',
      events: [{ type: 'InstancesRenewed', data: { renewed: 2, unknown: ['gone'] } }],
      record: null,
    });
    log.now += 900;
    expect(log.expire()).toBe(1);
    const left = [...log.machine.records.records('instance')].map(({ key }) => key);
    expect(left.sort()).toEqual(['api/i-1', 'api/i-3']);
  });

  it('is a noop if none of the instances exists', () => {
    const log = registered();
    const unknown = { service: 'api', instanceIds: ['gone'] };
    expect(applyResultToReply(log.send('RenewInstances', unknown)).outcome).toBe('noop');
  });

  it('may share one entry with others, each with its own outcome', () => {
    const log = registered();
    const one = { commandId: log.freshId(), data: renewal };
    const other = { commandId: log.freshId(), data: { ...renewal, instanceIds: ['i-2'] } };
    const results = log.renew('RenewInstances', [one, other, one]).map(applyResultToReply);
    expect(results.map(({ outcome }) => outcome)).toEqual(['applied', 'applied', 'duplicate']);
    log.now += 999;
    expect(log.expire()).toBe(0);
    expect(log.applied.flatMap(({ changes }) => changes)).toHaveLength(3);
  });
});

describe('a fence', () => {
  it('rises with every grant of one record and never otherwise', () => {
    const { log, claim } = claimedLog();
    const fences = [applyResultToReply(claim('a')).fence];
    fences.push(
      applyResultToReply(log.send('TransferOwnership', { ...db1, from: 'a', to: 'b' })).fence,
    );
    log.send('AssignResource', { ...db1, node: 'n2' });
    log.send('ReleaseOwnership', { ...db1, owner: 'b' });
    fences.push(applyResultToReply(claim('c')).fence);
    log.send('ReleaseOwnership', { ...db1, owner: 'c' });
    log.send('ReleaseResource', db1);
    log.send('AssignResource', { ...db1, node: 'n3' });
    fences.push(applyResultToReply(claim('a')).fence);
    const rising = fences.map(Number);
    expect([...rising].sort((x, y) => x - y)).toEqual(rising);
    expect(new Set(rising).size).toBe(4);
  });
});

function expiring(
  record: { kind: string; namespace: string; key: string; version: number } | null,
) {
  if (record === null) throw new Error('there is a record');
  const { kind, namespace, key, version } = record;
  return { kind, namespace, key, version };
}
