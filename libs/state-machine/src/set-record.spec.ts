import { beforeEach, describe, expect, it } from '@jest/globals';
import type { MetadError } from '@metad/contract';
import { validateSetRecordCommand, BUILT_IN_KINDS } from '@metad/kinds/rules';
import { compileKinds, type TypeScriptKind } from '@metad/kinds/typescript';
import { DEFAULT_NAMESPACE_QUOTA } from './checks/namespace-quota.js';
import { checkNamespaceRecordQuota } from './checks/quota.js';
import type { ApplyResult } from './outcome.js';
import { StateMachineHarness } from './testing/index.js';

type Data = Readonly<Record<string, unknown>>;

const level = 2;
const acme = { tenantId: 'acme', cell: 'eu-1', labels: {} };
const db1 = { tenantId: 'acme', resourceId: 'db-1', node: 'n1', labels: {} };
const web = { service: 'api', instanceId: 'i-1', address: 'h', port: 1, ttlMs: 1_000 };
const blue = [{ backend: 'blue', weight: 1 }];
const whole = { shardId: 's', start: 0, end: 2 ** 32, node: 'n1', replicas: [] };

let log: StateMachineHarness;
const set = (kind: string, id: string, data: Data | null, sent: object = {}): ApplyResult =>
  log.send('SetRecord', { kind, id, data }, { level, ...sent });
const verdictOf = ({ outcome }: ApplyResult): unknown => {
  if (!outcome.accepted) return outcome.rejection.rule;
  return outcome.events.map(({ type }) => type);
};
const valueOf = (kind: string, id: string): unknown => log.machine.lookup(kind, 'prod', id)?.value;

beforeEach(() => {
  log = new StateMachineHarness(BUILT_IN_KINDS);
  log.elect();
});

describe('SetRecord', () => {
  it.each([
    ['tenant', 'acme', acme, 'TenantPlaced', 'TenantEvicted'],
    ['resource', 'acme/db-1', db1, 'ResourceAssigned', 'ResourceReleased'],
    [
      ...(['instance', 'api/i-1', { ...web, tags: [], metadata: {} }] as const),
      ...(['InstanceRegistered', 'InstanceDeregistered'] as const),
    ],
    [
      ...(['shard-map', 'm', { map: 'm', keyspace: 'hash', shards: [whole] }] as const),
      ...(['ShardMapCreated', 'ShardMapDropped'] as const),
    ],
    [
      'routing-table',
      'web',
      { table: 'web', routes: [{ routeId: 'r', match: {}, targets: blue, priority: 0 }] },
      'RoutePut',
      'RouteRemoved',
    ],
  ] as [string, string, Data, string, string][])(
    'makes a %s what it says, with the events that everybody knows',
    (kind, id, data, made, gone) => {
      expect(verdictOf(set(kind, id, data))).toEqual([made]);
      expect(valueOf(kind, id)).toEqual(data);
      expect(verdictOf(set(kind, id, data))).toEqual([]);
      expect(verdictOf(set(kind, id, null))).toEqual([gone]);
      expect(verdictOf(set(kind, id, null))).toEqual([]);
      expect([...log.machine.records.records()]).toEqual([]);
      expect(log.replay().digest()).toBe(log.machine.digest());
    },
  );

  it('answers a retry like the first attempt, and honours expect', () => {
    const commandId = log.freshId();
    const first = set('tenant', 'acme', acme, { commandId, expect: { absent: true } });
    const again = set('tenant', 'acme', acme, { commandId, expect: { absent: true } });
    expect(again).toEqual({ ...first, duplicate: true });
    expect(verdictOf(set('tenant', 'acme', null, { commandId }))).toBe('command-id-once');
    expect(verdictOf(set('tenant', 'acme', null, { expect: { version: 7 } }))).toBe(
      'expect-version',
    );
  });

  it('keeps the owner, and does not remove an owned record', () => {
    set('resource', 'acme/db-1', db1);
    log.send('ClaimOwnership', { tenantId: 'acme', resourceId: 'db-1', owner: 'ann' }, { level });
    set('resource', 'acme/db-1', { ...db1, node: 'n2' });
    expect(log.machine.lookup('resource', 'prod', 'acme/db-1')?.ownership?.owner).toBe('ann');
    const { outcome } = set('resource', 'acme/db-1', null);
    expect(outcome).toMatchObject({
      rejection: { code: 'ALREADY_OWNED', message: expect.stringMatching(/^ann owns resource/) },
    });
  });

  it('does not remove a record that has child records', () => {
    set('tenant', 'acme', acme);
    set('resource', 'acme/db-1', db1);
    expect(verdictOf(set('tenant', 'acme', null))).toBe('removed-without-dependents');
  });

  it('respects the limits on record size and record count', () => {
    log.settings({ recordBytesMax: 200 });
    const large = { ...acme, tier: 'x'.repeat(200) };
    expect(verdictOf(set('tenant', 'acme', large))).toBe('record-bytes');
    set('tenant', 'acme', acme);
    const quota = { ...DEFAULT_NAMESPACE_QUOTA, records: 1 };
    const check = (id: string, data: Data | null) => {
      const checked = validateSetRecordCommand(
        BUILT_IN_KINDS,
        'prod',
        { data: { kind: 'tenant', id, data } },
        () => 1,
      );
      checkNamespaceRecordQuota(log.machine.records, 'prod', checked, quota, () => 0);
    };
    expect(() => check('beta', { ...acme, tenantId: 'beta' })).toThrow(/1 records per partition/);
    check('acme', { ...acme, cell: 'eu-2' });
    check('acme', null);
  });

  it('is an unknown command below its feature level', () => {
    const before = log.send('SetRecord', { kind: 'tenant', id: 'acme', data: acme }, { level: 1 });
    expect(before.outcome).toMatchObject({ rejection: { code: 'UNKNOWN_COMMAND' } });
  });
});

describe('SetRecord of a routing table', () => {
  const route = (routeId: string, priority: number, weight = 1) => ({
    routeId,
    match: {},
    targets: [{ backend: 'blue', weight }],
    priority,
  });
  const table = (...routes: object[]) => ({ table: 'web', routes });

  it('changes the routes that differ, without removing the table in between', () => {
    set('routing-table', 'web', table(route('a', 1), route('b', 2)));
    const { createdAt } = log.machine.lookup('routing-table', 'prod', 'web') ?? {};
    log.now += 10;
    expect(verdictOf(set('routing-table', 'web', table(route('c', 3), route('d', 4))))).toEqual([
      'RoutePut',
      'RouteRemoved',
      'RouteRemoved',
      'RoutePut',
    ]);
    expect(log.machine.lookup('routing-table', 'prod', 'web')).toMatchObject({ createdAt });
    const next = table(route('c', 3), route('d', 5));
    expect(verdictOf(set('routing-table', 'web', next))).toEqual(['RoutePut']);
    expect(valueOf('routing-table', 'web')).toEqual(next);
  });

  it('rejects routes that conflict or have no weight', () => {
    const alike = table(route('a', 1), route('b', 1));
    expect(verdictOf(set('routing-table', 'web', alike))).toBe('routes-distinct');
    expect(verdictOf(set('routing-table', 'web', table(route('a', 1, 0))))).toBe(
      'route-has-weight',
    );
  });
});

describe('SetRecord of a shard map', () => {
  it('rejects a map with a gap', () => {
    const shards = [{ ...whole, start: 1 }];
    const map = { map: 'm', keyspace: 'hash', shards };
    expect(verdictOf(set('shard-map', 'm', map))).toBe('shards-cover-keyspace');
  });
});

describe('SetRecord of an applied kind', () => {
  const written = {
    kind: 'pool',
    about: 'Pools',
    key: ['region', 'pool'],
    unique: [['slot']],
    fields: {
      slot: { type: 'integer' },
      state: {
        type: 'enum',
        values: ['new', 'ready'],
        initial: ['new'],
        moves: { new: ['ready'] },
      },
    },
    parent: { kind: 'tenant', by: ['region'], required: true },
  };
  const pool = (id: string, slot: number, state: string) =>
    set('pool', `eu/${id}`, { region: 'eu', pool: id, slot, state });

  it('enforces record constraints but not enum transitions', () => {
    log.kinds({ type: 'ApplyKind', written });
    log.settleKinds();
    expect(verdictOf(pool('a', 1, 'ready'))).toBe('parent-exists');
    set('tenant', 'eu', { tenantId: 'eu', cell: 'x', labels: {} });
    expect(verdictOf(pool('a', 1, 'ready'))).toEqual(['PoolChanged']);
    expect(verdictOf(pool('a', 1, 'new'))).toEqual(['PoolChanged']);
    expect(verdictOf(pool('b', 1, 'new'))).toBe('unique');
    expect(verdictOf(set('tenant', 'eu', null))).toBe('removed-without-dependents');
  });
});

describe('SetRecord of a kind with rules', () => {
  it('calls only the record check of the rules', () => {
    const even: TypeScriptKind = {
      kind: 'pair',
      about: 'Pairs',
      key: ['name'],
      fields: { size: { type: 'integer' } },
      rules: {
        version: 1,
        decide: () => {
          throw new Error('there is no command to decide');
        },
        check: ({ size }) =>
          Number(size) % 2 === 0
            ? null
            : { code: 'RULE_VIOLATED', rule: 'even', message: 'must be even' },
      },
    };
    log = new StateMachineHarness(compileKinds([even]).registry);
    expect(verdictOf(set('pair', 'a', { name: 'a', size: 3 }))).toBe('even');
    expect(verdictOf(set('pair', 'a', { name: 'a', size: 4 }))).toEqual(['PairChanged']);
    expect(verdictOf(set('pair', 'a', null))).toEqual(['PairDeleted']);
  });
});

describe('validation of SetRecord', () => {
  const check = (data: Data, expected?: Data) => () =>
    validateSetRecordCommand(
      BUILT_IN_KINDS,
      'prod',
      { data, expect: expected },
      ({ key }) => key.length,
    );
  const faultsIn = (data: Data, expected?: Data): unknown => {
    try {
      return check(data, expected)();
    } catch (error) {
      return (error as MetadError).message;
    }
  };

  it("routes to the record's partition, and treats a removal as not growing", () => {
    const steps = [{ registered: { definition: { name: 'SetRecord' } } }];
    const key = 'tenants/acme/resources'.length;
    expect(faultsIn({ kind: 'resource', id: 'acme/db-1', data: db1 })).toMatchObject({
      partition: key,
      grows: true,
      steps,
    });
    expect(faultsIn({ kind: 'resource', id: 'acme/db-1', data: null })).toMatchObject({
      partition: key,
      grows: false,
    });
  });

  it.each([
    [{ kind: 'tenent', id: 'a', data: null }, /no kind tenent; did you mean tenant\?/],
    [{ kind: 'tenant', id: 'a/b', data: null }, /data\.id must have the form <tenantId>/],
    [{ kind: 'tenant', id: 'a' }, /data\.data is required/],
    [
      { kind: 'tenant', id: 'a', data: acme },
      /data\.data must have key fields that match the id a/,
    ],
    [{ kind: 'tenant', id: 'acme', data: { ...acme, cell: null } }, /data\.data\.cell/],
    [{ kind: 'tenant', id: 'acme', data: { ...acme, colour: 1 } }, /data\.data\.colour is not/],
    [{ kind: 'routing-table', id: 'w', data: { table: 'w', routes: [] } }, /data\.data\.routes/],
  ])('names what is wrong with %j', (data, message) => {
    expect(faultsIn(data)).toMatch(message);
  });

  it('validates expect against the kind', () => {
    expect(faultsIn({ kind: 'tenant', id: 'a', data: null }, { colour: 1 })).toMatch(/expect.col/);
  });
});
