import { describe, expect, it } from '@jest/globals';
import {
  ActiveKinds,
  buildKindDefinition,
  KindRegistry,
  BUILT_IN_KINDS,
  parseKindDeclaration,
} from '@metad/kinds/rules';
import { StateMachineHarness } from './testing/state-machine-harness.js';
import { applyResultToError, applyResultToReply } from './testing/reply-of.js';

const pool = {
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  fields: {
    size: { type: 'integer', min: 0, max: 4096 },
    node: { type: 'text', optional: true },
  },
  owner: true,
};
const a100 = { region: 'eu-1', pool: 'a100' };
const h100 = { region: 'eu-1', pool: 'h100' };

function applied(written = {}) {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  const apply = (changed: object): void =>
    log.kinds({ type: 'ApplyKind', written: { ...pool, ...changed } });
  apply(written);
  const refusalOf = (command: string, data: object): unknown =>
    applyResultToError(log.send(command, data as never)).details['rule'];
  return { log, apply, refusalOf };
}

const codeOf = (act: () => void): unknown => {
  try {
    act();
  } catch (error) {
    return (error as { code: string; details: object }).code;
  }
  return null;
};

describe('an applied kind', () => {
  it('is active from its entry on, also after a restore or a replay', async () => {
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    expect(applyResultToError(log.send('PutGpuPool', { ...a100, size: 8 })).code).toBe(
      'UNKNOWN_COMMAND',
    );
    log.kinds({ type: 'ApplyKind', written: pool });
    const reply = applyResultToReply(log.send('PutGpuPool', { ...a100, size: 8 }));
    expect(reply.record).toMatchObject({ kind: 'gpu-pool', id: 'eu-1/a100', data: { size: 8 } });
    const copy = await log.restored();
    expect(copy.kinds.generation).toBe(1);
    expect(copy.digest()).toBe(log.machine.digest());
    expect(copy.lookup('gpu-pool', 'prod', 'eu-1/a100')?.value).toEqual({ ...a100, size: 8 });
    expect(log.replay().digest()).toBe(log.machine.digest());
  });

  it('cannot be loaded by a binary that has a TypeScript kind of the same name', () => {
    const { log } = applied();
    const [entry] = log.entries;
    const brought = buildKindDefinition(parseKindDeclaration(pool, []));
    const other = new StateMachineHarness(new KindRegistry([...BUILT_IN_KINDS.kinds, brought]));
    expect(() => other.commit((entry as { data: Uint8Array }).data)).toThrow(
      'this server has a TypeScript kind gpu-pool, but the cluster already has an applied kind',
    );
  });

  it('is adopted once, however often it is proposed', () => {
    const { log } = applied();
    const [entry] = log.entries;
    const before = log.machine.kinds;
    log.commit((entry as { data: Uint8Array }).data);
    expect(log.machine.kinds).toBe(before);
  });

  it('changes immediately if no existing record can violate the change', () => {
    const { log, apply } = applied();
    log.send('PutGpuPool', { ...a100, size: 8 });
    apply({ fields: { ...pool.fields, zone: { type: 'id', optional: true } } });
    const reply = applyResultToReply(log.send('PatchGpuPool', { ...a100, zone: 'a' }));
    expect(reply.record?.data).toEqual({ ...a100, size: 8, zone: 'a' });
  });

  it('returns empty labels and lists for records that predate those fields', () => {
    const { log, apply } = applied();
    log.send('PutGpuPool', { ...a100, size: 8 });
    const digest = log.machine.records.digest();
    apply({ fields: { ...pool.fields, labels: { type: 'labels' }, slots: { type: 'list' } } });
    const shown = log.machine.lookup('gpu-pool', 'prod', 'eu-1/a100')?.value;
    expect(shown).toEqual({ ...a100, size: 8, labels: {}, slots: [] });
    expect(log.machine.records.digest()).toEqual(digest);
  });

  it('enforces its pending declaration while existing records are checked', () => {
    const { log, apply, refusalOf } = applied();
    log.send('PutGpuPool', { ...a100, size: 8 });
    apply({ fields: { ...pool.fields, size: { type: 'integer', min: 0, max: 64 } } });
    expect(refusalOf('PutGpuPool', { ...h100, size: 65 })).toBe('record-fits');
    log.settleKinds();
    expect(refusalOf('PutGpuPool', { ...h100, size: 65 })).toBe('record-fits');
    expect(log.machine.kinds.find('gpu-pool')?.next).toBeUndefined();
  });

  it.each([
    ['list', [], ['a']],
    ['labels', {}, { a: 'b' }],
  ])('accepts writes while the removal of a %s field is checked', (type, empty, filled) => {
    const { log, apply, refusalOf } = applied({ fields: { ...pool.fields, tags: { type } } });
    log.level = 10;
    log.send('PutGpuPool', { ...a100, size: 8 });
    apply({});
    expect(refusalOf('PutGpuPool', { ...h100, size: 8 })).toBe('record-fits');
    log.level = 11;
    for (const [command, data] of [
      ['PutGpuPool', { ...h100, size: 8 }],
      ['PutGpuPool', { ...h100, size: 9, tags: empty }],
      ['PatchGpuPool', { ...a100, size: 9 }],
    ])
      expect(applyResultToReply(log.send(command, data)).outcome).toBe('applied');
    expect(refusalOf('PutGpuPool', { ...h100, size: 8, tags: filled })).toBe('record-fits');
    log.settleKinds();
    expect(log.machine.kinds.find('gpu-pool')?.written).toEqual(pool);
    expect(log.replay().digest()).toBe(log.machine.digest());
  });

  it('is unchanged if records violate the change, and lists those records', () => {
    const { log, apply } = applied();
    log.send('PutGpuPool', { ...a100, size: 8 });
    apply({ fields: { ...pool.fields, size: { type: 'integer', min: 0, max: 4 } } });
    log.settleKinds();
    const kind = log.machine.kinds.find('gpu-pool');
    expect(kind?.written).toEqual(pool);
    expect(kind?.refused).toMatchObject({ count: 1, records: [{ id: 'eu-1/a100' }] });
    expect(applyResultToReply(log.send('PutGpuPool', { ...h100, size: 65 })).outcome).toBe(
      'applied',
    );
  });

  it('lets leases expire on records that violate the pending declaration', () => {
    const { log, apply } = applied();
    log.send('PutGpuPool', { ...a100, size: 8 });
    log.send('ClaimGpuPool', { ...a100, owner: 'a', ttlMs: 1_000 });
    apply({ fields: { ...pool.fields, size: { type: 'integer', min: 0, max: 4 } } });
    log.now += 1_000;
    expect(log.expire()).toBe(1);
    expect(log.machine.lookup('gpu-pool', 'prod', 'eu-1/a100')?.ownership).toBeNull();
  });

  it('can gain a unique constraint, unless there are duplicates', () => {
    const { log, apply, refusalOf } = applied();
    log.send('PutGpuPool', { ...a100, size: 8, node: 'n1' });
    log.send('PutGpuPool', { ...h100, size: 8, node: 'n1' });
    apply({ unique: [['node']] });
    log.settleKinds();
    expect(log.machine.kinds.find('gpu-pool')?.refused?.count).toBe(2);
    log.send('PatchGpuPool', { ...h100, node: 'n2' });
    apply({ unique: [['node']] });
    log.settleKinds();
    expect(refusalOf('PatchGpuPool', { ...h100, node: 'n1' })).toBe('unique');
  });

  it('is rejected if it has a unique constraint but each record has its own partition key', () => {
    const customer = { kind: 'customer', about: 'Customers', key: ['customer'] };
    const fields = { mail: { type: 'text' } };
    const log = new StateMachineHarness(BUILT_IN_KINDS);
    const apply = (changed: object): void =>
      log.kinds({ type: 'ApplyKind', written: { ...customer, fields, ...changed } });
    expect(() => apply({ unique: [['mail']] })).toThrow('unique has no effect');
    expect(log.machine.kinds.find('customer')).toBeNull();
    apply({ key: ['realm', 'customer'], unique: [['mail']] });
    log.send('PutCustomer', { realm: 'a', customer: '1', mail: 'x' });
    const second = log.send('PutCustomer', { realm: 'a', customer: '2', mail: 'x' });
    expect(applyResultToError(second).details['rule']).toBe('unique');
  });

  it('is rejected if a PostgreSQL system relation would hide its view', () => {
    const { apply } = applied();
    expect(() => apply({ kind: 'pg-class' })).toThrow('kind must not begin with pg-');
  });

  it('cannot gain a TTL while it is the parent of another kind', async () => {
    const { log, apply } = applied();
    const slot = { kind: 'slot', about: 'Slots', key: ['region', 'pool', 'slot'] };
    const parent = { kind: 'gpu-pool', by: ['region', 'pool'] };
    log.kinds({ type: 'ApplyKind', written: { ...slot, parent } });
    expect(() => apply({ ttl: 'optional' })).toThrow(
      'ttl is not allowed, because this kind is the parent of slot',
    );
    expect((await log.restored()).kinds.generation).toBe(2);
  });

  it('stays readable if it was applied before a stricter check was added', () => {
    const since = { since: 1, generation: 1 };
    const region = { kind: 'region', about: 'Regions', key: ['region'], ttl: 'optional' };
    const written = { ...pool, parent: { kind: 'region', by: ['region'] } };
    const state = {
      generation: 2,
      applied: [
        { kind: 'region', written: region, ...since },
        { kind: 'gpu-pool', written, ...since },
      ],
    };
    const kinds = ActiveKinds.only(BUILT_IN_KINDS).following(state);
    expect(kinds.registry.kind('gpu-pool')).not.toBeNull();
  });

  it('can be recreated as the child of another kind, even if its removal was skipped', () => {
    const site = { kind: 'site', about: 'Sites', key: ['site'] };
    const rack = { kind: 'rack', about: 'Racks', key: ['site', 'rack'] };
    const parent = { kind: 'site', by: ['site'] };
    const [first, second] = [
      { kind: 'rack', written: rack, since: 1, generation: 1 },
      { kind: 'site', written: site, since: 2, generation: 2 },
    ];
    const before = ActiveKinds.only(BUILT_IN_KINDS).following({
      generation: 2,
      applied: [first, second],
    });
    const again = { kind: 'rack', written: { ...rack, parent }, since: 5, generation: 5 };
    const after = before.following({ generation: 5, applied: [second, again] });
    expect(after.registry.kind('rack')?.declaration.parent?.kind).toBe('site');
  });

  it('cannot change its key, partitioning or field types', () => {
    const { apply } = applied();
    const faults = { key: ['region'] };
    expect(codeOf(() => apply(faults))).toBe('INVALID_ARGUMENT');
    expect(codeOf(() => apply({ together: ['region', 'pool'] }))).toBe('INVALID_ARGUMENT');
    expect(codeOf(() => apply({ fields: { size: { type: 'text' } } }))).toBe('INVALID_ARGUMENT');
  });

  it('is removed once it has no records, and accepts no new records meanwhile', () => {
    const { log, refusalOf } = applied();
    log.send('PutGpuPool', { ...a100, size: 8 });
    const remove = { type: 'RemoveKind', kind: 'gpu-pool', withRecords: false } as const;
    log.kinds(remove);
    expect(refusalOf('PutGpuPool', { ...h100, size: 8 })).toBe('kind-goes');
    log.settleKinds();
    expect(log.machine.kinds.find('gpu-pool')?.refused?.records).toMatchObject([
      { id: 'eu-1/a100', reason: 'is there' },
    ]);
    log.send('DeleteGpuPool', a100);
    log.kinds(remove);
    log.settleKinds();
    expect(log.machine.kinds.applied).toEqual([]);
    expect(applyResultToError(log.send('PutGpuPool', { ...h100, size: 8 })).code).toBe(
      'UNKNOWN_COMMAND',
    );
  });

  it('cannot be removed while it is the parent of another kind', () => {
    const { log } = applied();
    const job = { kind: 'gpu-job', about: 'Work', key: ['region', 'pool', 'job'], fields: {} };
    const parent = { kind: 'gpu-pool', by: ['region', 'pool'], required: true };
    log.kinds({ type: 'ApplyKind', written: { ...job, parent } });
    const remove = (kind: string) => () =>
      log.kinds({ type: 'RemoveKind', kind, withRecords: false });
    expect(codeOf(remove('gpu-pool'))).toBe('RULE_VIOLATED');
    expect(codeOf(remove('tenant'))).toBe('RULE_VIOLATED');
    expect(codeOf(remove('gpu-pol'))).toBe('UNKNOWN_KIND');
  });
});
