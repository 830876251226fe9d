import { describe, expect, it } from '@jest/globals';
import { compileKinds } from '@metad/kinds/typescript';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { CommandRouter } from './command-router.js';

type Parts = ConstructorParameters<typeof CommandRouter>;

const routerAt = (featureLevel: number, registry = BUILT_IN_KINDS): CommandRouter => {
  const directory = {
    cluster: () => ({ featureLevel }),
    partitionOf: () => 3,
    isGathered: () => false,
  };
  const parts = [{ now: { registry } }, directory];
  return new CommandRouter(...(parts as unknown as Parts));
};
const setting = {
  namespace: 'prod',
  commandId: 'c',
  data: { kind: 'tenant', id: 'acme', data: null },
};

describe('SetRecord', () => {
  it('requires its feature level, and the error says how to raise it', () => {
    expect(() => routerAt(1).routeSetting(setting)).toThrow(
      /level 2, but the cluster is at level 1; raise it with: metactl cluster level --raise/,
    );
    expect(routerAt(2).routeSetting(setting)).toMatchObject({ command: 'SetRecord', partition: 3 });
  });

  const step = { command: 'SetRecord', data: setting.data };
  const several = (...commands) => ({ ...setting, data: { commands } });

  it('forms a transaction from level 5 on, which clients cannot send', () => {
    const [request, router] = [several(step, step), routerAt(5)];
    expect(() => routerAt(4).routeSetting(request)).toThrow(/requires feature level 5/);
    expect(router.routeAgain(router.routeSetting(request))).toMatchObject({
      command: 'Transaction',
    });
    expect(() => router.route('prod', 'Transaction', request)).toThrow(/no command SetRecord/);
  });

  it.each([
    [{ command: 'EvictTenant', data: { tenantId: 'a' } }, /commands.1 must be a SetRecord/],
    [{ ...step, data: { ...step.data, kind: '_lock' } }, /cannot be _lock/],
    [{ ...step, data: { ...step.data, id: 'a/b' } }, /commands.1.data.id/],
    [{ ...step, expect: { version: 'x' } }, /commands.1.expect/],
  ])('rejects the step %j', (other, message) => {
    expect(() => routerAt(5).routeSetting(several(step, other))).toThrow(message);
  });

  it('is not accepted as an ordinary command', () => {
    expect(() => routerAt(2).route('prod', 'SetRecord', setting)).toThrow(/no command SetRecord/);
  });
});

describe('a TypeScript kind with managed fields', () => {
  it('requires level 4', () => {
    const { registry } = compileKinds([
      { kind: 'job', about: 'Jobs', key: ['name'], reconciled: true },
    ]);
    const put = { commandId: 'c', data: { name: 'a' } };
    const undo = { ...setting, data: { kind: 'job', id: 'a', data: null } };
    const message = 'the kind job requires feature level 4';
    expect(() => routerAt(3, registry).route('prod', 'PutJob', put)).toThrow(message);
    expect(() => routerAt(3, registry).routeSetting(undo)).toThrow(message);
    expect(routerAt(4, registry).route('prod', 'PutJob', put)).toMatchObject({ partition: 3 });
  });
});

describe('a precondition', () => {
  it.each([
    [
      'DropShardMap',
      { map: 'orders' },
      { map: 'orders', keyspace: 'hash', shards: [{ start: 0 }] },
    ],
    ['RemoveRoute', { table: 'edge', routeId: 'r1' }, { routes: [] }],
  ])('of %s may name every field of the record', (command, data, expected) => {
    const request = { commandId: 'c', data, expect: expected };
    expect(routerAt(1).route('prod', command, request)).toMatchObject({ partition: 3 });
  });
});

describe('a precondition on ttlMs', () => {
  const request = (data) => ({ commandId: 'c', data, expect: { ttlMs: 1_000 } });
  const release = request({ tenantId: 'acme', resourceId: 'db' });

  it('requires level 3 for an ownership, also in a batch', () => {
    const commands = [{ command: 'ReleaseResource', data: release.data, expect: release.expect }];
    const batch = { commandId: 'c', data: { commands } };
    expect(() => routerAt(2).route('prod', 'ReleaseResource', release)).toThrow(/level 3/);
    expect(() => routerAt(2).route('prod', 'Batch', batch)).toThrow(/level 3/);
    expect(routerAt(3).route('prod', 'Batch', batch)).toMatchObject({ partition: 3 });
  });

  it('is accepted at every level for a record with a time to live', () => {
    const removal = request({ service: 'api', instanceId: 'i1' });
    expect(routerAt(1).route('prod', 'DeregisterInstance', removal)).toMatchObject({
      partition: 3,
    });
  });
});

describe('a check step', () => {
  const route = (level: number, step: object) => {
    const data = { commands: [{ command: 'check', ...step }] };
    return routerAt(level).route('prod', 'Batch', { commandId: 'c', data });
  };
  const valid = { data: { kind: 'resource', id: 'acme/db' }, expect: { node: 'n1' } };

  it('requires level 3', () => {
    expect(() => route(2, valid)).toThrow('a check step requires feature level 3');
    expect(route(3, valid).checked.grows).toBe(false);
  });

  it.each([
    [{ expect: undefined }, 'data.commands.0.expect is required'],
    [{ expect: { nod: 'n1' } }, 'data.commands.0.expect.nod'],
    [{ data: null }, 'data.commands.0.data must be an object with the kind and id'],
    [{ data: { kind: 'resourc', id: 'a/b' } }, 'did you mean resource'],
    [{ data: { kind: 'resource', id: 'db' } }, 'must have the form <tenantId>/<resourceId>'],
  ])('is rejected with %j', (fields, message) => {
    expect(() => route(3, { ...valid, ...fields })).toThrow(message);
  });

  it('is not accepted outside a batch', () => {
    expect(() => routerAt(3).route('prod', 'check', { commandId: 'c', ...valid })).toThrow(
      'no command check',
    );
  });
});

describe('a comparison in expect', () => {
  const condition = { port: { gte: 1024 } };
  const check = { command: 'check', data: { kind: 'instance', id: 's/i' }, expect: condition };

  it.each([
    ['DeregisterInstance', { data: { service: 's', instanceId: 'i' }, expect: condition }],
    ['Batch', { data: { commands: [check] } }],
  ])('of %s requires level 4', (command, request) => {
    const route = (level) => routerAt(level).route('prod', command, { commandId: 'c', ...request });
    expect(() => route(3)).toThrow('a comparison in expect requires feature level 4');
    expect(route(4)).toMatchObject({ partition: 3 });
  });
});

describe('ifExists', () => {
  const step = { command: 'EvictTenant', data: { tenantId: 'a' }, ifExists: true };

  it.each([
    ['EvictTenant', step],
    ['Batch', { data: { commands: [step] } }],
    ['Transaction', { data: { commands: [step] } }],
  ])('in %s requires level 5', (command, request) => {
    const route = (level) => routerAt(level).route('prod', command, { commandId: 'c', ...request });
    expect(() => route(4)).toThrow('the field ifExists requires feature level 5');
    expect(route(5)).toMatchObject({ partition: 3 });
  });
});
