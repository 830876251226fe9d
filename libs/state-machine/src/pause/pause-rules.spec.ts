import { beforeEach, describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from '../command-codec.js';
import { StateMachineHarness } from '../testing/state-machine-harness.js';
import { PAUSED } from './pause-rules.js';

const ttlMs = 5_000;
const resource = { tenantId: 'acme', resourceId: 'db' };
const lock = { group: 'nightly', name: 'lock', owner: 'ann', ttlMs };
const instance = { service: 'api', instanceId: 'i-1' };
const changed = { duplicate: false, outcome: { accepted: true, changed: true } };

let log;
const commit = (type, payload) => log.commit(encodeJsonLogEntry(type, log.stamp(), payload));
const pause = () => commit('pause', { paused: true });
const resume = () => commit('pause', { paused: false });
const assign = (options?) => log.send('AssignResource', { ...resource, node: 'n1' }, options);
const register = () =>
  log.send('RegisterInstance', { ...instance, address: '10.0.0.1', port: 80, ttlMs });

beforeEach(() => {
  log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 8;
});

describe('a paused partition', () => {
  it('refuses a command without remembering it', () => {
    const once = { commandId: log.freshId() };
    pause();
    expect([assign(once), assign(once), log.machine.records.size]).toEqual([PAUSED, PAUSED, 0]);
    resume();
    expect(assign(once)).toMatchObject(changed);
  });

  it('gives a duplicate its first answer', () => {
    const once = { commandId: log.freshId() };
    const { outcome } = assign(once);
    pause();
    expect(assign(once)).toEqual({ duplicate: true, outcome });
  });

  it('stays paused in a snapshot and under a new leader, but not in a new incarnation', async () => {
    pause();
    log.handOver(100);
    expect((await log.restored()).isPaused).toBe(true);
    commit('incarnation', { versionsSkipped: 1 });
    expect(assign()).toMatchObject(changed);
  });

  it('renews instances, locks and batches of locks', () => {
    register();
    const { fence } = log.send('_AcquireLock', lock).outcome;
    const step = { command: '_AcquireLock', data: lock, expect: { fence } };
    const data = { service: 'api', instanceIds: ['i-1'] };
    pause();
    log.now += ttlMs - 1;
    expect([
      ...log.renew('RenewInstances', [{ commandId: log.freshId(), data }]),
      log.send('_AcquireLock', lock, { expect: { fence } }),
      log.send('Batch', { commands: [step] }),
    ]).toMatchObject([changed, changed, changed]);
    resume();
    log.now += ttlMs - 1;
    expect(log.expire()).toBe(0);
  });

  it('refuses a claim that looks like a renewal but would change the owner', () => {
    assign();
    const claim = (owner, options?) =>
      log.send('ClaimOwnership', { ...resource, owner, ttlMs }, options);
    const { fence } = claim('ann').outcome;
    const digest = log.machine.digest();
    pause();
    log.now += ttlMs;
    expect([claim('bob', { expect: { fence } }), log.machine.digest()]).toEqual([PAUSED, digest]);
  });

  it('expires nothing until it resumes', () => {
    const { record } = register().outcome;
    log.now += ttlMs;
    pause();
    commit('expiry', { term: log.term, records: [record] });
    expect([log.expire(), log.machine.records.size]).toEqual([0, 1]);
    resume();
    expect([log.expire(), log.machine.records.size]).toEqual([1, 0]);
  });

  it('removes no history', () => {
    const policy = { keepMs: 1, maxEntries: null, revision: 1 };
    pause();
    expect([
      commit('retain', { through: 'now' }),
      commit('retain', { policy }),
      commit('erase', { scope: { namespace: 'prod' }, now: true }),
    ]).toEqual([PAUSED, PAUSED, PAUSED]);
    expect([log.machine.horizonIndex(), log.applied.at(-1).erased]).toEqual([0, undefined]);
    expect(log.machine.isRetainDue(policy, log.term, log.now)).toBe(false);
    resume();
    expect(log.machine.isRetainDue(policy, log.term, log.now)).toBe(true);
  });
});
