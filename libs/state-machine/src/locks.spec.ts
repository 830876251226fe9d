import { beforeEach, describe, expect, it } from '@jest/globals';
import { asRaftTerm } from '@metad/foundation';
import { compileKinds } from '@metad/kinds/typescript';
import { BUILT_IN_KINDS, parseNewKindDeclaration, validateCommand } from '@metad/kinds/rules';
import { encodeJsonLogEntry } from './command-codec.js';
import type { ApplyResult } from './outcome.js';
import { StateMachineHarness } from './testing/state-machine-harness.js';

const key = { group: 'nightly', name: 'lock' };
const ttlMs = 1_000;
let log: StateMachineHarness;

const acquire = (owner: string, fence?: number) =>
  log.send('_AcquireLock', { ...key, owner, ttlMs }, fence ? { expect: { fence } } : {});
const fenceOf = ({ outcome }: ApplyResult) => (outcome.accepted ? (outcome.fence as number) : NaN);
const codeOf = ({ outcome }: ApplyResult) => (outcome.accepted ? null : outcome.rejection.code);

beforeEach(() => {
  log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 3;
});

describe('a lock', () => {
  it('is an unknown command below feature level 3', () => {
    log.level = 2;
    expect(codeOf(acquire('one'))).toBe('UNKNOWN_COMMAND');
  });

  it('cannot be renewed between the end of its lease and the expiry entry', () => {
    const fence = fenceOf(acquire('one'));
    log.now += ttlMs;
    expect(codeOf(acquire('one', fence))).toBe('PRECONDITION_FAILED');
    const next = fenceOf(acquire('two'));
    expect(next).toBeGreaterThan(fence);
    log.expire();
    expect(fenceOf(acquire('two', next))).toBe(next);
  });

  it('is renewed without an event', () => {
    const fence = fenceOf(acquire('one'));
    log.now += ttlMs / 3;
    expect(fenceOf(acquire('one', fence))).toBe(fence);
    expect(log.applied.at(-1)?.changes).toEqual([]);
  });

  it('is not renewed by a batch in which another renewal is rejected', () => {
    const fence = fenceOf(acquire('one'));
    const renewal = (name: string) => ({
      command: '_AcquireLock',
      data: { ...key, name, owner: 'one', ttlMs },
      expect: { fence },
    });
    log.now += ttlMs / 2;
    expect(log.send('Batch', { commands: [renewal('lock'), renewal('gone')] })).toMatchObject({
      outcome: { rejection: { code: 'PRECONDITION_FAILED', details: { at: 1 } } },
    });
    log.now += ttlMs / 2;
    expect(log.expire()).toBe(1);
    expect(log.machine.records.size).toBe(0);
  });

  it('survives a snapshot and changes of kinds', async () => {
    const fence = fenceOf(acquire('one'));
    log.kinds({ type: 'ApplyKind', written: { kind: 'lock', about: 'Locks', key: ['name'] } });
    const restored = await log.restored();
    expect(restored.lookup('_lock', 'prod', 'nightly/lock')?.ownership).toMatchObject({ fence });
    expect(restored.digest()).toBe(log.replay().digest());
  });

  it('stays taken for a whole TTL after a restore, under a fence that its holder lacks', () => {
    const fence = fenceOf(acquire('one'));
    log.now += ttlMs - 1;
    log.term = asRaftTerm(log.term + 1);
    const versionFloor = 1_000_000;
    log.commit(
      encodeJsonLogEntry('incarnation', log.stamp(), { versionsSkipped: 1, versionFloor }),
    );

    expect(codeOf(acquire('one', fence))).toBe('PRECONDITION_FAILED');
    log.now += ttlMs - 1;
    expect(codeOf(acquire('two'))).toBe('ALREADY_OWNED');
    log.now += 1;
    expect(fenceOf(acquire('two'))).toBeGreaterThan(versionFloor);
  });

  it('exists in a server without the built-in kinds, and leaves its fingerprint unchanged', () => {
    const { registry, fingerprint } = compileKinds([], false);
    log = new StateMachineHarness(registry);
    log.level = 3;
    expect(codeOf(acquire('one'))).toBeNull();
    expect(Object.keys(fingerprint)).toEqual(BUILT_IN_KINDS.kinds.map(({ kind }) => kind));
  });
});

describe('the _lock kind', () => {
  it('exempts renewals and releases from quotas, also in a batch', () => {
    const claim = { command: '_AcquireLock', data: { ...key, owner: 'one', ttlMs } };
    const renewal = { ...claim, expect: { fence: 1 } };
    const release = { command: '_ReleaseLock', data: { ...key, owner: 'one' } };
    const batch = (...commands: object[]) => ({ command: 'Batch', data: { commands } });
    const grows = [claim, renewal, release, batch(renewal, release), batch(renewal, claim)].map(
      (request) => validateCommand(BUILT_IN_KINDS, 'prod', request.command, request, () => 1).grows,
    );
    expect(grows).toEqual([true, false, false, false, true]);
  });

  it.each([
    [{ kind: '_lock' }, 'kind'],
    [{ kind: 'mutex', plural: '_locks' }, 'plural'],
    [{ kind: 'mutex', parent: { kind: '_lock', by: ['group', 'name'] } }, 'parent'],
  ])('rejects the declaration %j', (declaration, field) => {
    const others = BUILT_IN_KINDS.kinds.map((kind) => kind.declaration);
    const written = { about: 'Locks', key: ['group', 'name'], ...declaration };
    expect(() => parseNewKindDeclaration(written, others)).toThrow(field);
  });

  it('cannot be removed', () => {
    expect(() => log.kinds({ type: 'RemoveKind', kind: '_lock', withRecords: true })).toThrow(
      '_lock',
    );
  });
});
