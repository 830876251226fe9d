import { describe, expect, it } from '@jest/globals';
import type { MetadError } from '@metad/contract';
import { BUILT_IN_DECLARATIONS, keyFieldsOf, queryNames, recordKeyOf } from '../../index.js';
import { parseKindDeclaration, parseNewKindDeclaration } from './parse-kind.js';

const pool = {
  kind: 'gpu-pool',
  about: 'Pools of accelerators',
  key: ['region', 'pool'],
  fields: {
    size: { type: 'integer', min: 0, max: 4_096 },
    state: {
      type: 'enum',
      values: ['building', 'ready', 'draining'],
      moves: { building: ['ready'], ready: ['draining'], draining: ['ready'] },
    },
    node: { type: 'text', optional: true },
    labels: { type: 'labels' },
  },
  indexes: ['state', 'node', 'labels', ['node', 'state']],
  unique: [['node']],
  owner: true,
  ttl: 'optional',
};

const faultsOf = (changed: object): string[] => {
  try {
    parseNewKindDeclaration({ ...pool, ...changed }, BUILT_IN_DECLARATIONS);
  } catch (error) {
    const { faults } = (error as MetadError).details as {
      faults: { field: string; reason: string }[];
    };
    return faults.map(({ field, reason }) => `${field} ${reason}`);
  }
  return [];
};

describe('a submitted kind declaration', () => {
  it('gets derived commands, events and a partition key', () => {
    const read = parseKindDeclaration(pool, BUILT_IN_DECLARATIONS);
    expect(read).toMatchObject({
      partitionKey: 'kinds/gpu-pool/{namespace}/{region}',
      fields: { state: { index: true }, node: { optional: true, index: true } },
      owner: true,
      ttl: 'optional',
      indexes: [['node', 'state']],
      unique: [['node']],
    });
    expect(read.commands).toEqual({
      PutGpuPool: 'put',
      PatchGpuPool: 'patch',
      DeleteGpuPool: 'delete',
      ClaimGpuPool: 'claim',
      TransferGpuPool: 'transfer',
      ReleaseGpuPool: 'release',
    });
    expect(Object.keys(read.events)).toContain('GpuPoolExpired');
  });

  it('can have integers in its key', () => {
    const read = parseKindDeclaration(
      { ...pool, fields: { pool: { type: 'integer', max: 9 } }, indexes: [], unique: [] },
      [],
    );
    expect(read).toMatchObject({
      fields: {},
      numbered: { pool: { type: 'integer', min: 0, max: 9 } },
    });
    expect(keyFieldsOf(read, 'eu/7')).toEqual({ region: 'eu', pool: 7 });
    expect(['eu/07', 'eu/-1', 'eu/x'].map((id) => keyFieldsOf(read, id))).toEqual([
      null,
      null,
      null,
    ]);
    expect(recordKeyOf(read, { region: 'eu', pool: 7 })).toBe('eu/7');
  });

  it('names its list query after its plural, which must be unique', () => {
    const policy = { ...pool, kind: 'policy', plural: 'policies' };
    expect(queryNames(parseKindDeclaration(policy, BUILT_IN_DECLARATIONS)).list).toBe(
      'ListPolicies',
    );
    expect(faultsOf({ plural: 'tenants' })).toEqual([
      'kind needs the name ListTenants, which kind tenant already uses; give the kind another plural, such as app-tenants',
    ]);
    expect(faultsOf({ plural: 'app-tenants' })).toEqual([]);
  });

  it.each([
    [
      { kind: 'tenant', key: ['tenant', 'pool'] },
      'that kind is built in, so use it as it is, or give yours another name, such as app-tenant; the key field tenant can keep its name',
      { kind: 'app-tenant' },
    ],
    [
      { kind: 'resource', plural: 'resources' },
      'or give yours another name, such as app-resource, and remove its plural',
      { kind: 'app-resource', plural: undefined },
    ],
    [
      { kind: 'service' },
      'give the kind another name, such as app-service',
      { kind: 'app-service' },
    ],
    [{ kind: 'gpu-v1' }, 'such as gpu-v1-record', { kind: 'gpu-v1-record' }],
    [{ kind: `${'a'.repeat(37)}-v1` }, 'give the kind another name', { kind: 'a' }],
  ])('gets advice that works if its name is taken: %j', (refused, advice, remedy) => {
    expect(faultsOf(refused)).toEqual([expect.stringMatching(`${advice}$`)]);
    expect(faultsOf({ ...refused, ...remedy })).toEqual([]);
  });

  it('is not advised to take the name of another kind', () => {
    const other = parseKindDeclaration({ ...pool, kind: 'app-tenant' }, []);
    expect(() =>
      parseKindDeclaration({ ...pool, kind: 'tenant' }, [...BUILT_IN_DECLARATIONS, other]),
    ).toThrow('such as tenant-record');
  });

  it('shares the partition of its parent', () => {
    const parent = { kind: 'tenant', by: ['region'], required: true };
    const read = parseKindDeclaration({ ...pool, parent }, BUILT_IN_DECLARATIONS);
    expect(read.partitionKey).toBe('tenants/{region}/resources');
    expect(read.parent).toEqual(parent);
  });

  it.each<[object, string]>([
    [
      { kind: 'Gpu Pool' },
      'kind must consist of lower-case letters, digits and dashes, such as gpu-pool',
    ],
    [{ kind: 'tenant' }, 'kind needs the name tenant, which kind tenant already uses'],
    [{ kind: 'history' }, 'kind history is a reserved name'],
    [{ kind: 'gpu-v1' }, 'kind gpu-v1 is a reserved name'],
    [{ kind: 'service' }, 'kind service is a reserved name'],
    [
      { fields: { toString: { type: 'text' } } },
      'fields.toString toString is a reserved field name',
    ],
    [{ parent: { kind: 'instance', by: ['region', 'pool'] } }, 'parent.kind instance has a TTL'],
    [
      { fields: { size: { type: 'number', consumes: 'left' } } },
      'fields.size.consumes needs a field of type integer, not number',
    ],
    [
      { fields: { tags: { type: 'list', of: { type: 'time', pattern: 'a' } } } },
      'fields.tags.of.pattern needs a field of type id or text, not time',
    ],
    [{ colour: 1 }, 'colour is not a known field'],
    [{ key: ['region', 'region'] }, 'key.1 names region twice'],
    [{ fields: { size: { type: 'float' } } }, 'fields.size.type must be id, text'],
    [{ fields: { version: { type: 'text' } } }, 'fields.version version is a reserved field name'],
    [
      { fields: { region: { type: 'text' } } },
      'fields.region.type must be integer, or id with a pattern; other key fields must not be listed under fields',
    ],
    [
      { fields: { size: { type: 'integer', min: 2, max: 1 } } },
      'fields.size.min must not be greater than max',
    ],
    [
      { fields: { a: { type: 'enum', values: ['x'], initial: ['y'] } } },
      'fields.a.initial y is not one of the enum values',
    ],
    [
      { fields: { pool: { type: 'integer', min: -1 } } },
      'fields.pool.min must be 0 or more in a key',
    ],
    [
      { fields: { region: { type: 'integer' } }, parent: { kind: 'tenant', by: ['region'] } },
      'parent.by.0 must have the same type as key field tenantId of tenant',
    ],
    [{ indexes: ['stat'] }, 'indexes.0 there is no field stat'],
    [{ indexes: [['node', 'labels']] }, 'indexes.0 labels is of type labels'],
    [{ unique: [['labels']] }, 'unique.0 labels is of type labels'],
    [{ together: ['pool'] }, 'together must be the fields that the key begins with: region, pool'],
    [{ parent: { kind: 'planet', by: ['region'] } }, 'parent.kind is not a known kind'],
    [{ parent: { kind: 'tenant', by: ['node'] } }, 'parent.by must be fields of the key'],
  ])('is rejected with %j', (changed, fault) => {
    expect(faultsOf(changed).join('\n')).toContain(fault);
  });
});
