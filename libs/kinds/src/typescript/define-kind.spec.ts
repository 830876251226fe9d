import { describe, expect, it } from '@jest/globals';
import { accept, reject, rejection } from '@metad/eventsourcing';
import {
  applyResultToError,
  StateMachineHarness,
  applyResultToReply,
} from '@metad/state-machine/testing';
import { validateCommand } from '../rules/index.js';
import { defineKind, defineRules, compileKinds, type UntypedKindRules } from './index.js';

const pool = defineKind({
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  fields: {
    size: { type: 'integer', min: 0 },
    reserved: { type: 'integer', min: 0 },
    labels: { type: 'labels' },
  },
});

const rules = defineRules(pool, {
  version: 1,
  commands: { ReserveGpus: { count: { type: 'integer', min: 1 } } },
  events: ['GpusReserved'],
  decide({ value }, command) {
    if (command.name === 'DeleteGpuPool' && value !== null && value.reserved > 0) {
      return reject('RULE_VIOLATED', 'pool-is-unused', `${value.reserved} are reserved`);
    }
    if (command.name !== 'ReserveGpus' || value === null) return null;
    const reserved = value.reserved + command.data.count;
    return accept({ type: 'GpusReserved', data: { ...value, reserved } });
  },
  check: ({ size, reserved }) =>
    reserved <= size ? null : rejection('RULE_VIOLATED', 'pool-fits', `${reserved} of ${size}`),
});

const name = { region: 'eu-1', pool: 'a100' };
const logOf = (changed: Partial<UntypedKindRules> = {}, heard: unknown[] = []) => {
  const kind = { ...pool, rules: { ...rules, ...changed } };
  const { registry } = compileKinds([kind], true, (...about) => heard.push(about));
  return new StateMachineHarness(registry);
};

describe('a TypeScript kind with rules', () => {
  it('has custom commands whose events carry the record', () => {
    const log = logOf();
    expect(applyResultToError(log.send('ReserveGpus', { ...name, count: 3 })).message).toBe(
      'there is no gpu-pool eu-1/a100',
    );
    log.send('PutGpuPool', { ...name, size: 8, reserved: 0 });
    const reply = applyResultToReply(log.send('ReserveGpus', { ...name, count: 3 }));
    expect(reply.events).toEqual([
      { type: 'GpusReserved', data: { ...name, size: 8, reserved: 3, labels: {} } },
    ]);
    expect(reply.record?.data).toEqual({ ...name, size: 8, reserved: 3, labels: {} });
    expect(applyResultToReply(log.send('PatchGpuPool', { ...name, size: 9 })).events[0]?.type).toBe(
      'GpuPoolChanged',
    );
  });

  it('validates the key of a custom command as the kind declares it', () => {
    const keyFields = { region: { type: 'id', pattern: '^eu' }, pool: { type: 'integer', max: 9 } };
    const { registry } = compileKinds(
      [{ ...pool, fields: { ...pool.fields, ...keyFields }, rules }],
      true,
    );
    const log = new StateMachineHarness(registry);
    const reserve = (key) => {
      const data = { region: 'eu-1', pool: 7, count: 1, ...key };
      validateCommand(registry, 'prod', 'ReserveGpus', { data }, () => 1);
      return applyResultToReply(log.send('ReserveGpus', data)).record?.data;
    };
    log.send('PutGpuPool', { region: 'eu-1', pool: 7, size: 8, reserved: 0 });
    expect(reserve({})).toMatchObject({ pool: 7, reserved: 1 });
    expect(reserve({ pool: '7' })).toMatchObject({ pool: 7, reserved: 2 });
    for (const wrong of [10, '07', 'a'])
      expect(() => reserve({ pool: wrong })).toThrow('data.pool');
    expect(() => reserve({ region: 'us-1' })).toThrow('data.region');
  });

  it('can reject a command that the declaration would allow', () => {
    const log = logOf();
    log.send('PutGpuPool', { ...name, size: 8, reserved: 3 });
    expect(applyResultToError(log.send('DeleteGpuPool', name)).details).toMatchObject({
      rule: 'pool-is-unused',
    });
  });

  it('rejects every command that would produce a record which fails its check', () => {
    const log = logOf();
    const fits = { rule: 'pool-fits' };
    const put = log.send('PutGpuPool', { ...name, size: 8, reserved: 9 });
    expect(applyResultToError(put).details).toMatchObject(fits);
    log.send('PutGpuPool', { ...name, size: 8, reserved: 3 });
    expect(
      applyResultToError(log.send('PatchGpuPool', { ...name, size: 2 })).details,
    ).toMatchObject(fits);
    expect(
      applyResultToError(log.send('ReserveGpus', { ...name, count: 6 })).details,
    ).toMatchObject(fits);
  });

  it('validates and routes its custom commands', () => {
    const { registry } = compileKinds([{ ...pool, rules }]);
    const check = (data: object) =>
      validateCommand(registry, 'prod', 'ReserveGpus', { data } as never, ({ key }) => key.length);
    expect(check({ ...name, count: 1 })).toMatchObject({
      partition: 'kinds/gpu-pool/prod/eu-1'.length,
    });
    expect(() => check({ ...name, count: 0 })).toThrow(/data.count must be 1 or more/);
    expect(() => check({ pool: 'a100', count: 1 })).toThrow(/data.region/);
  });

  it.each([
    ['of another form', { size: 'large' }, /size must be 0 or more/],
    ['of another key', { pool: 'h100' }, /its key is not the one/],
  ])('rejects records %s that its rules produce', (_what, wrong, reason) => {
    const data = { ...name, size: 1, reserved: 0, labels: {}, ...wrong };
    const log = logOf({ decide: () => accept({ type: 'GpuPoolChanged', data }) });
    const error = applyResultToError(log.send('PutGpuPool', { ...name, size: 1, reserved: 0 }));
    expect(error.message).toMatch(reason);
  });

  it('rejects a command on which its rules throw, and reports the cause only on the node', () => {
    const fault = new TypeError('x is undefined');
    const heard: unknown[] = [];
    const decide = () => {
      throw fault;
    };
    const log = logOf({ decide }, heard);
    const error = applyResultToError(log.send('PutGpuPool', { ...name, size: 1, reserved: 0 }));
    expect(error.details).toMatchObject({ rule: 'rules-failed' });
    expect(error.message).not.toContain('undefined');
    expect(heard).toEqual([['gpu-pool', 'PutGpuPool', fault]]);
  });

  it.each([
    [
      { commands: { PutGpuPool: {} } },
      /rules.commands.PutGpuPool is already defined by kind gpu-pool/,
    ],
    [{ commands: { PlaceTenant: {} } }, /is already defined by kind tenant/],
    [{ commands: { reserve: {} } }, /must begin with a capital/],
    [{ events: ['GpuPoolDeleted'] }, /rules.events.GpuPoolDeleted/],
    [{ commands: { Fill: { by: { type: 'int' } } } }, /command Fill: .*by/],
  ])('says what is wrong with %j', (changed, reason) => {
    expect(() => logOf(changed as Partial<UntypedKindRules>)).toThrow(reason);
  });
});

describe('the kinds compiled into a binary', () => {
  const fingerprintOf = (...args: Parameters<typeof compileKinds>) =>
    compileKinds(...args).fingerprint;

  it('can omit the built-in kinds', () => {
    const { registry, fingerprint } = compileKinds([pool], false);
    expect(registry.kinds.map(({ kind }) => kind)).toEqual(['gpu-pool']);
    expect(fingerprint).toMatchObject({ tenant: 'left out', 'routing-table': 'left out' });
    expect(fingerprintOf([])).toEqual({});
  });

  it('have a fingerprint that changes with the rules version and the declaration', () => {
    const prints = [
      fingerprintOf([pool]),
      fingerprintOf([{ ...pool, rules }]),
      fingerprintOf([{ ...pool, rules: { ...rules, version: 2 } }]),
      fingerprintOf([{ ...pool, rules: { ...rules, events: [] } }]),
      fingerprintOf([{ ...pool, rules, owner: true }]),
    ];
    expect(new Set(prints.map((print) => print['gpu-pool'])).size).toBe(prints.length);
    expect(prints[2]?.['gpu-pool']).toMatch(/^rules 2, declaration [0-9a-f]{16}$/);
  });

  it('have the same fingerprint regardless of how the declaration is laid out', () => {
    const { kind, about, ...rest } = pool;
    const decide: UntypedKindRules['decide'] = (_state, _command) => null;
    expect(fingerprintOf([{ ...rest, about, kind, rules: { ...rules, decide } }])).toEqual(
      fingerprintOf([{ ...pool, rules }]),
    );
  });
});

describe('enforceMoves', () => {
  const state = { type: 'enum', values: ['new', 'running', 'done'] };
  const moves = { new: ['running'], running: ['done'] };
  const compile = (options) => {
    const decide = (_state, { name, data: { job, path } }) =>
      name === 'MoveJob'
        ? accept(...path.split(' ').map((to) => ({ type: 'JobMoved', data: { job, state: to } })))
        : null;
    const commands = { MoveJob: { path: { type: 'text' } } };
    const fields = { state: { ...state, initial: ['new'], moves } };
    const own = { version: 1, commands, events: ['JobMoved'], decide, ...options };
    return compileKinds([{ kind: 'job', about: 'Jobs', key: ['job'], fields, rules: own }]);
  };

  it.each([
    [true, ['new', 'running done'], undefined, 'done'],
    [true, ['new', 'done'], 'moves', 'new'],
    [true, ['new', 'running new'], 'moves', 'new'],
    [true, ['done'], 'moves', undefined],
    [undefined, ['done', 'new'], undefined, 'new'],
  ])('set to %s answers the moves %j with the rule %s', (enforceMoves, paths, rule, stored) => {
    const log = new StateMachineHarness(compile({ enforceMoves }).registry);
    const results = paths.map((path) => log.send('MoveJob', { job: 'j', path }));
    expect(results.at(-1).outcome.rejection?.rule).toBe(rule);
    expect(log.machine.lookup('job', 'prod', 'j')?.value.state).toBe(stored);
  });

  it('changes the fingerprint only if it is true', () => {
    expect(compile({ enforceMoves: false }).fingerprint).toEqual(compile({}).fingerprint);
    expect(compile({ enforceMoves: true }).fingerprint).not.toEqual(compile({}).fingerprint);
  });
});
