import { describe, expect, it } from '@jest/globals';
import { BUILT_IN_DECLARATIONS } from '@metad/kinds';
import {
  buildKindDefinition,
  KindRegistry,
  BUILT_IN_KINDS,
  parseKindDeclaration,
} from '@metad/kinds/rules';
import { StateMachineHarness } from './testing/state-machine-harness.js';
import { applyResultToError, applyResultToReply } from './testing/reply-of.js';

const acme = { tenantId: 'acme' };
const db1 = { ...acme, resourceId: 'db-1' };
const api1 = { service: 'api', instanceId: 'i-1' };
const serving = { ...api1, address: '10.0.0.1', port: 8080, ttlMs: 5_000 };

type Data = Readonly<Record<string, unknown>>;

/** Sends commands and returns each reply, or the error with its rule id. */
function service(registry = BUILT_IN_KINDS) {
  const log = new StateMachineHarness(registry);
  const send = (command: string, data: Data, expected?: Data) =>
    log.send(command, data, expected === undefined ? {} : { expect: expected });
  const done = (...sent: Parameters<typeof send>) => applyResultToReply(send(...sent));
  const refused = (...sent: Parameters<typeof send>) => {
    const { code, details } = applyResultToError(send(...sent));
    return `${code} ${String(details['rule'])}`;
  };
  return { log, done, refused };
}

describe('a merge command', () => {
  it('creates a record with defaults for the omitted fields', () => {
    const { done } = service();
    expect(done('PlaceTenant', { ...acme, cell: 'eu-1' })).toMatchObject({
      outcome: 'applied',
      events: [{ type: 'TenantPlaced', data: { ...acme, cell: 'eu-1', labels: {} } }],
      record: { kind: 'tenant', id: 'acme', data: { ...acme, cell: 'eu-1', labels: {} } },
    });
  });

  it('keeps omitted fields and removes null fields', () => {
    const { done } = service();
    const labels = { a: '1', b: '2' };
    done('PlaceTenant', { ...acme, cell: 'eu-1', node: 'n1', tier: 'gold', labels });
    const change = { ...acme, cell: 'us-1', tier: null, labels: { a: null } };
    expect(done('PlaceTenant', change).record?.data).toEqual({
      ...acme,
      cell: 'us-1',
      node: 'n1',
      labels: { b: '2' },
    });
    expect(done('PlaceTenant', { ...acme, cell: 'us-1', labels: null }).record?.data).toEqual({
      ...acme,
      cell: 'us-1',
      node: 'n1',
      labels: {},
    });
  });

  it('accepts labels with any name', () => {
    const labels = JSON.parse('{"__proto__":"1","constructor":"2"}') as Data;
    const { done } = service();
    done('PlaceTenant', { ...acme, cell: 'eu-1' });
    expect(done('PlaceTenant', { ...acme, cell: 'eu-1', labels }).record?.data).toEqual({
      ...acme,
      cell: 'eu-1',
      labels,
    });
  });

  it('is rejected if the record would have too many labels', () => {
    const { done, refused } = service();
    const named = (from: number) =>
      Object.fromEntries(Array.from({ length: 40 }, (_, at) => [`l${from + at}`, '']));
    done('PlaceTenant', { ...acme, cell: 'eu-1', labels: named(0) });
    const more = { ...acme, cell: 'eu-1', labels: named(40) };
    expect(refused('PlaceTenant', more)).toBe('TOO_LARGE labels');
  });

  it('changes nothing if the record already has these values', () => {
    const { done } = service();
    done('PlaceTenant', { ...acme, cell: 'eu-1', labels: { a: '1', b: '2' } });
    const same = { ...acme, cell: 'eu-1', labels: { b: '2', a: '1' } };
    expect(done('PlaceTenant', same)).toMatchObject({ outcome: 'noop', events: [] });
  });

  it('does not change the ownership', () => {
    const { done } = service();
    done('AssignResource', { ...db1, node: 'n1', type: 'gpu', labels: { a: '1' } });
    const { fence } = done('ClaimOwnership', { ...db1, owner: 'a', ttlMs: 5_000 });
    expect(done('AssignResource', { ...db1, node: 'n2' })).toMatchObject({
      fence,
      record: {
        owner: 'a',
        fence,
        ownedUntil: expect.any(String),
        data: { ...db1, node: 'n2', type: 'gpu', labels: { a: '1' } },
      },
    });
  });
});

describe('a put command', () => {
  it('replaces the whole record', () => {
    const { done } = service();
    done('RegisterInstance', { ...serving, zone: 'a', tags: ['blue'] });
    const data = { ...serving, port: 9090, tags: [], metadata: {} };
    const reply = done('RegisterInstance', { ...serving, port: 9090 });
    expect(reply).toMatchObject({ events: [{ type: 'InstanceRegistered', data }] });
    expect(reply.record?.data).toEqual(data);
  });

  it('renews the TTL if the data is unchanged', () => {
    const { log, done } = service();
    const { version } = done('RegisterInstance', serving);
    log.now += 4_000;
    expect(done('RegisterInstance', serving)).toMatchObject({ outcome: 'applied', version });
    log.now += 4_000;
    expect(log.expire()).toBe(0);
  });
});

describe('a removal', () => {
  it('removes the record, and is rejected if the record does not exist', () => {
    const { done, refused } = service();
    done('PlaceTenant', { ...acme, cell: 'eu-1' });
    expect(done('EvictTenant', acme)).toMatchObject({
      events: [{ type: 'TenantEvicted', data: acme }],
      record: null,
    });
    expect(refused('EvictTenant', acme)).toBe('NOT_FOUND record-exists');
    expect(refused('ReleaseResource', db1)).toBe('NOT_FOUND record-exists');
    expect(refused('DeregisterInstance', api1)).toBe('NOT_FOUND record-exists');
  });

  it('is rejected while the record has child records', () => {
    const { done, refused } = service();
    done('PlaceTenant', { ...acme, cell: 'eu-1' });
    done('AssignResource', { ...db1, node: 'n1' });
    expect(refused('EvictTenant', acme)).toBe('RULE_VIOLATED removed-without-dependents');
    done('ReleaseResource', db1);
    done('EvictTenant', acme);
  });

  it('is rejected while the record is owned, unless the command expects that owner', () => {
    const { done, refused } = service();
    done('AssignResource', { ...db1, node: 'n1' });
    done('ClaimOwnership', { ...db1, owner: 'a' });
    expect(refused('ReleaseResource', db1)).toBe('ALREADY_OWNED removed-unowned');
    expect(done('ReleaseResource', db1, { owner: 'a' }).record).toBeNull();
  });

  it('is accepted once the ownership has expired', () => {
    const { log, done } = service();
    done('AssignResource', { ...db1, node: 'n1' });
    done('ClaimOwnership', { ...db1, owner: 'a', ttlMs: 1_000 });
    log.now += 1_000;
    expect(done('ReleaseResource', db1).record).toBeNull();
  });
});

describe('an ownership', () => {
  const owned = (claim: Data = {}) => {
    const all = service();
    all.done('AssignResource', { ...db1, node: 'n1' });
    all.done('ClaimOwnership', { ...db1, owner: 'a', ...claim });
    return all;
  };

  it('is granted if the record has no owner or the ownership has expired', () => {
    const { log, done, refused } = owned({ ttlMs: 1_000 });
    expect(refused('ClaimOwnership', { ...db1, owner: 'b' })).toBe(
      'ALREADY_OWNED claimed-when-free',
    );
    log.now += 1_000;
    const claimed = done('ClaimOwnership', { ...db1, owner: 'b' });
    expect(claimed.events).toEqual([{ type: 'OwnershipClaimed', data: { ...db1, owner: 'b' } }]);
    expect(claimed.record).toMatchObject({ owner: 'b', fence: claimed.version });
    expect(claimed.record).not.toHaveProperty('ownedUntil');
  });

  it.each([
    ['its time to live', { ttlMs: 5_000 }, 'applied', []],
    ['no time to live', { ttlMs: 5_000 }, 'applied', []],
  ])('is renewed by its owner who names %s', (_what, named, outcome, events) => {
    const { done } = owned({ ttlMs: 5_000 });
    expect(done('ClaimOwnership', { ...db1, owner: 'a', ...named })).toMatchObject({
      outcome,
      events,
    });
    expect(done('ClaimOwnership', { ...db1, owner: 'a' })).toMatchObject({ outcome, events });
  });

  it('keeps its fence when its TTL is changed or removed', () => {
    const { done } = owned({ ttlMs: 5_000 });
    const longer = done('ClaimOwnership', { ...db1, owner: 'a', ttlMs: 9_000 });
    const renewed = { type: 'OwnershipRenewed', data: { ...db1, owner: 'a', ttlMs: 9_000 } };
    expect(longer.events).toEqual([renewed]);
    const endless = done('ClaimOwnership', { ...db1, owner: 'a', ttlMs: null });
    expect(endless.events).toEqual([{ ...renewed, data: { ...db1, owner: 'a' } }]);
    expect(endless.fence).toBe(longer.fence);
    expect(done('ClaimOwnership', { ...db1, owner: 'a' }).outcome).toBe('noop');
  });

  it('can be transferred only by its owner, with a new fence and the same TTL', () => {
    const { log, done, refused } = owned({ ttlMs: 5_000 });
    const handed = done('TransferOwnership', { ...db1, from: 'a', to: 'b' });
    const data = { ...db1, from: 'a', to: 'b', ttlMs: 5_000 };
    expect(handed.events).toEqual([{ type: 'OwnershipTransferred', data }]);
    expect(handed.record).toMatchObject({ owner: 'b', fence: handed.version });
    const again = { ...db1, from: 'a', to: 'c' };
    expect(refused('TransferOwnership', again)).toBe('RULE_VIOLATED transferred-by-owner');
    log.now += 5_000;
    const late = { ...db1, from: 'b', to: 'c' };
    expect(refused('TransferOwnership', late)).toBe('RULE_VIOLATED transferred-by-owner');
  });

  it('can be released only by its owner', () => {
    const { done, refused } = owned();
    const other = { ...db1, owner: 'b' };
    expect(refused('ReleaseOwnership', other)).toBe('RULE_VIOLATED released-by-owner');
    expect(done('ReleaseOwnership', { ...db1, owner: 'a' }).record).not.toHaveProperty('owner');
  });
});

describe('a version', () => {
  it('never repeats for an id, even if the record is removed and created again', () => {
    const { done } = service();
    const place = () => done('PlaceTenant', { ...acme, cell: 'eu-1' }).version;
    const seen = [place(), done('EvictTenant', acme).version, place()];
    seen.push(done('PlaceTenant', { ...acme, cell: 'us-1' }).version);
    expect(seen).toEqual([1, 2, 3, 4]);
  });

  it('is not consumed by a rejected batch', () => {
    const { done, refused } = service();
    const place = { command: 'PlaceTenant', data: { ...acme, cell: 'eu-1' } };
    const evict = { command: 'EvictTenant', data: acme };
    expect(refused('Batch', { commands: [place, evict, evict] })).toBe('NOT_FOUND record-exists');
    expect(done('Batch', { commands: [place, evict, place] }).version).toBe(3);
  });
});

describe('an applied kind', () => {
  const pool = { region: 'eu', pool: 'a' };
  const written = {
    kind: 'gpu-pool',
    about: 'Pools of accelerators',
    key: ['region', 'pool'],
    fields: {
      size: { type: 'integer' },
      state: { type: 'enum', values: ['new', 'constructor', 'gone'], moves: { new: ['gone'] } },
      notes: { type: 'json', optional: true },
    },
    ttl: 'optional',
  };
  const started = () =>
    service(
      new KindRegistry([
        ...BUILT_IN_KINDS.kinds,
        buildKindDefinition(parseKindDeclaration(written, BUILT_IN_DECLARATIONS)),
      ]),
    );

  it('has a patch command that changes the given fields and never creates a record', () => {
    const { log, done, refused } = started();
    const patch = { ...pool, size: 2 };
    expect(refused('PatchGpuPool', patch)).toBe('NOT_FOUND record-exists');
    const whole = { ...pool, size: 1, state: 'new', notes: { a: 1, b: 2 }, ttlMs: 5_000 };
    done('PutGpuPool', whole);
    const changed = done('PatchGpuPool', { ...patch, notes: { a: null } });
    expect(changed.record?.data).toEqual({ ...whole, size: 2, notes: { b: 2 } });
    log.now += 5_000;
    expect(log.expire()).toBe(1);
  });

  it('rejects an undeclared enum transition, whatever the value is named', () => {
    const { done, refused } = started();
    done('PutGpuPool', { ...pool, size: 1, state: 'constructor' });
    expect(refused('PatchGpuPool', { ...pool, state: 'gone' })).toBe('RULE_VIOLATED moves');
    expect(done('PatchGpuPool', { ...pool, state: 'constructor' }).outcome).toBe('noop');
  });
});
