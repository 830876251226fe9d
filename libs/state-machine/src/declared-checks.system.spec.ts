import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_KINDS, CHECK_LIMITS, parseNewKindDeclaration } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { findBlockingRecords } from './records/constraint-violations.js';

const integer = { type: 'integer' };
const optional = { ...integer, optional: true };
const check = (rule, message?) => ({ checks: { c: { rule, ...(message && { message }) } } });
const kindOf = (options) => ({
  kind: 'disk',
  about: 'A disk',
  key: ['name'],
  fields: { min: integer, max: { ...integer, default: 3 }, note: optional },
  ...options,
});
const RANGE = check('self.min <= self.max', 'min must not exceed max');
const FINALIZED = { reconciled: true, finalizers: ['cleanup'] };

function start(options) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  log.level = 5;
  const propose = (next) => log.kinds({ type: 'ApplyKind', written: kindOf(next) }, 5);
  const run = (command, data) => log.send(command, data).outcome.rejection ?? null;
  propose(options);
  log.settleKinds();
  return {
    log,
    propose,
    run,
    send: (verb, data = {}) => run(`${verb}Disk`, { name: 'd', ...data }),
    set: (data) => run('SetRecord', { kind: 'disk', id: 'd', data: { name: 'd', ...data } }),
    read: () => log.machine.lookup('disk', 'prod', 'd')?.value,
    blocking: () =>
      [...findBlockingRecords(log.machine, log.machine.kinds.registry.kind('disk'))].flatMap(
        (found) => (found ? [`${found.id}: ${found.reason}`] : []),
      ),
  };
}

describe('a check', () => {
  it('binds puts, patches and SetRecord, and sees defaults', () => {
    const { send, set, read } = start(RANGE);
    expect(send('Put', { min: 3 })).toBeNull();
    for (const rejection of [send('Put', { min: 4 }), send('Patch', { max: 2 }), set({ min: 4 })]) {
      expect(rejection).toMatchObject({
        code: 'RULE_VIOLATED',
        rule: 'check',
        message: 'min must not exceed max',
        details: { check: 'c', fields: ['min', 'max'] },
      });
    }
    expect(read()).toEqual({ name: 'd', min: 3, max: 3 });
  });

  it.each(['Batch', 'Transaction'])('rejects a whole %s', (command) => {
    const { run, read } = start(RANGE);
    const commands = [1, 4].map((min) => ({ command: 'PutDisk', data: { name: 'd', min } }));
    expect(run(command, { commands }).rule).toBe('check');
    expect(read()).toBeUndefined();
  });

  it('binds a dry run, also after a replay and a snapshot', async () => {
    const { log } = start(RANGE);
    const request = { commandId: log.freshId(), data: { name: 'd', min: 4 } };
    for (const machine of [log.machine, log.replay(), await log.restored()]) {
      const { outcome } = machine.dryRun('prod', 'PutDisk', request, log.stamp());
      expect(outcome.rejection.rule).toBe('check');
    }
  });

  it('sees computed values', () => {
    const fields = {
      min: integer,
      twice: { ...integer, from: 'self.min * 2', ...check('self < 5') },
    };
    const { send } = start({ fields });
    expect(send('Put', { min: 2 })).toBeNull();
    expect(send('Patch', { min: 3 }).message).toBe('twice: the check c requires self < 5');
  });

  it('exempts a record that is being deleted', () => {
    const { log, send, propose, blocking, read } = start(FINALIZED);
    send('Put', { min: 9 });
    send('Delete');
    const fields = { ...kindOf({}).fields, status: optional };
    const checks = { ...RANGE.checks, frozen: { rule: 'self == oldSelf' } };
    propose({ ...FINALIZED, fields, checks });
    expect(blocking()).toEqual([]);
    log.settleKinds();
    expect(send('Patch', { status: 1 })).toBeNull();
    expect(send('Finalize', { finalizer: 'cleanup' })).toBeNull();
    expect(read()).toBeUndefined();
  });
});

describe('a check with oldSelf', () => {
  it('binds changes, but not a creation, a repetition, a managed field or SetRecord', () => {
    const { send, set, read } = start({ ...FINALIZED, ...check('self.min > oldSelf.min') });
    expect([send('Put', { min: 2 }), send('Put', { min: 2 })]).toEqual([null, null]);
    expect(send('Patch', { observedGeneration: read().generation })).toBeNull();
    expect(send('Patch', { note: 1 }).rule).toBe('check');
    expect(send('Put', { min: 1 }).rule).toBe('check');
    expect([send('Patch', { min: 3 }), set({ min: 1 }), send('Delete')]).toEqual([
      null,
      null,
      null,
    ]);
  });

  it('applies to a field when one value replaces another', () => {
    const { send } = start({
      fields: { min: optional, note: { ...optional, ...check('self > oldSelf') } },
    });
    send('Put');
    const patches = [{ note: 2 }, { min: 1 }, { note: 1 }, { note: 3 }, { note: null }];
    expect(patches.filter((patch) => send('Patch', patch) !== null)).toEqual([{ note: 1 }]);
  });

  it('passes a rewrite', () => {
    const never = check('self != oldSelf && false');
    const spec = (name) => ({
      type: 'object',
      fields: { [name]: { ...integer, default: 1 } },
      ...never,
    });
    const { log, send, propose, read } = start({
      fields: { min: integer, note: optional, spec: spec('a') },
    });
    send('Put', { min: 1, note: 1, spec: {} });
    const fields = { min: integer, copy: { ...integer, from: 'self.min' }, spec: spec('b') };
    propose({ ...never, fields, dropped: ['note'] });
    log.settleKinds();
    expect(send('Patch')).toBeNull();
    expect(read()).toEqual({ name: 'd', min: 1, copy: 1, spec: { b: 1 } });
    expect(send('Patch', { min: 2 }).rule).toBe('check');
  });
});

describe('a change of a filled kind', () => {
  it('finds the records that fail a new check, which binds writes meanwhile', () => {
    const { send, propose, blocking } = start({});
    send('Put', { min: 4 });
    propose(RANGE);
    expect(blocking()).toEqual(['d: min must not exceed max']);
    expect(send('Put', { name: 'e', min: 4 }).rule).toBe('check');
    expect(send('Patch', { max: 4 })).toBeNull();
    expect(blocking()).toEqual([]);
  });

  it('finds the records that a new default makes fail an unchanged check', () => {
    const spec = (fields) => ({
      fields: { spec: { type: 'object', fields, ...check('size(self) == 1', 'one') } },
    });
    const { log, send, propose, blocking } = start(spec({ a: optional }));
    send('Put', { spec: { a: 1 } });
    propose(spec({ a: optional, b: { ...integer, default: 1 } }));
    expect(log.machine.kinds.find('disk').written.fields.spec.fields).not.toHaveProperty('b');
    expect(blocking()).toEqual(['d: spec: one']);
  });
});

describe('the work of checks', () => {
  const { recordWorkMax, entryWorkMax } = CHECK_LIMITS;
  // The pattern is charged for the whole string, and fails at the first character.
  const costly = (value) => ({ rule: `${value}.matches('^y{1000}') || true` });
  const fields = { text: { type: 'text', maxLength: 60_000 } };
  const textOf = (share) => 'x'.repeat((share * recordWorkMax) / 32);
  const tooLarge = (max) => ({ code: 'TOO_LARGE', details: { limit: 'checkWork', max } });

  it('is limited for all checks of a record together', () => {
    const { send } = start({ fields, checks: { a: costly('self.text'), b: costly('self.text') } });
    expect(send('Put', { text: textOf(0.4) })).toBeNull();
    expect(send('Put', { text: textOf(0.6) })).toMatchObject(tooLarge(recordWorkMax));
  });

  it.each(['self.text', 'oldSelf.text'])('is limited for a batch that reads %s', (value) => {
    const { send, run } = start({ fields, checks: { a: costly(value) } });
    const put = (end) => ({ command: 'PutDisk', data: { name: 'd', text: textOf(0.9) + end } });
    send('Put', put('').data);
    expect(run('Batch', { commands: [1, 2, 3].map(put) })).toBeNull();
    expect(run('Batch', { commands: [4, 5, 6, 7].map(put) })).toMatchObject(tooLarge(entryWorkMax));
  });

  it('never exceeds the limit of a batch in one write', () => {
    const checks = { a: costly('self.text'), b: costly('oldSelf.text') };
    const { send, propose } = start({ fields, checks });
    send('Put', { text: textOf(0.99) });
    propose({ fields, checks: { ...checks, c: { rule: 'true' } } });
    expect(send('Put', { text: textOf(1) })).toBeNull();
  });
});

describe('a declaration', () => {
  const many = (count, rule) => ({
    checks: Object.fromEntries(Array.from({ length: count }, (_, at) => [`c${at}`, { rule }])),
  });
  const grows = { ...integer, ...check('self >= oldSelf') };

  it.each([
    ['checks.c.rule has a syntax error', check('')],
    ['uses int as its result', check('self.min')],
    ['unknown field mni', check('oldSelf.mni > 0')],
    [
      'reads generation, but an expression cannot read a managed field',
      { reconciled: true, ...check('self.generation > 0') },
    ],
    ['must not name a variable oldSelf', check('[1].all(oldSelf, true)')],
    [
      'cannot use the name oldSelf',
      { fields: { a: integer, b: { ...integer, from: 'oldSelf.a' } } },
    ],
    [
      'fields.a.of.checks.c.rule cannot use oldSelf',
      { fields: { a: { type: 'list', of: grows } } },
    ],
    ['not allowed for a key field', { fields: { name: grows } }],
    ['not allowed with remainderOf', { fields: { a: integer, b: { ...grows, remainderOf: 'a' } } }],
    ['more than 65536 characters', many(17, `'${'x'.repeat(4_000)}' != ''`)],
    [
      'more than 512 checks',
      {
        fields: Object.fromEntries(
          [...'abcdefghi'].map((name) => [name, { ...integer, ...many(57, 'true') }]),
        ),
      },
    ],
  ])('is rejected: %s', (reason, options) => {
    expect(() => parseNewKindDeclaration(kindOf(options), [])).toThrow(reason);
  });

  it('may use oldSelf in a field that is named of', () => {
    expect(parseNewKindDeclaration(kindOf({ fields: { of: grows } }), []).fields.of).toEqual(grows);
  });
});
