import { describe, expect, it } from '@jest/globals';
import type { FieldError, MetadError } from '@metad/contract';
import { validateCommand } from './validate-command.js';
import { BUILT_IN_KINDS } from './index.js';
import type { PartitionRouting } from './kind.js';

const partitionOf = ({ key }: PartitionRouting): number => (key.includes('acme') ? 1 : 2);
const check = (command: string, data: Record<string, unknown>, expected?: unknown) =>
  validateCommand(BUILT_IN_KINDS, 'prod', command, { data, expect: expected }, partitionOf);
const refusal = (command: string, data: Record<string, unknown>, expected?: unknown) => {
  try {
    check(command, data, expected);
  } catch (error) {
    return error as MetadError;
  }
  throw new Error('was not refused');
};
const faults = (command: string, data: Record<string, unknown>, expected?: unknown) =>
  (refusal(command, data, expected).details['faults'] as FieldError[]).map(({ field }) => field);
const db1 = { tenantId: 'acme', resourceId: 'db-1' };

describe('command validation', () => {
  it('looks up the command by name', () => {
    const error = refusal('PlaceTennant', {});
    expect(error.code).toBe('UNKNOWN_COMMAND');
    expect(error.message).toBe('there is no command PlaceTennant; did you mean PlaceTenant?');
    expect(error.details).toEqual({ nearest: 'PlaceTenant' });
  });

  it('names every invalid field', () => {
    expect(faults('AssignResource', { tenantId: '', node: 7, extra: 1 })).toEqual([
      'data.tenantId',
      'data.resourceId',
      'data.node',
      'data.extra',
    ]);
  });

  it.each([
    ['a slash', 'a/b'],
    ['NUL', 'a\0'],
    ['a control character', 'a\u0085'],
    ['half a surrogate pair', 'a\ud800'],
    ['nothing', ''],
    ['513 bytes', 'é'.repeat(256) + 'x'],
  ])('rejects an id with %s', (_what, tenantId) => {
    expect(faults('EvictTenant', { tenantId })).toContain('data.tenantId');
  });

  it('accepts an id of 512 bytes, but no longer key', () => {
    expect(check('EvictTenant', { tenantId: 'é'.repeat(256) }).partition).toBe(2);
    const half = 'x'.repeat(256);
    expect(faults('ReleaseResource', { tenantId: half, resourceId: half })).toEqual([
      'data.resourceId',
    ]);
  });

  it('limits labels: 64 of 256 bytes', () => {
    const many = Object.fromEntries(Array.from({ length: 65 }, (_, at) => [`l${at}`, 'x']));
    const placed = { tenantId: 'acme', cell: 'eu' };
    expect(faults('PlaceTenant', { ...placed, labels: many })).toEqual(['data.labels']);
    const long = { ok: 'x'.repeat(256), long: 'x'.repeat(257) };
    expect(faults('PlaceTenant', { ...placed, labels: long })).toEqual(['data.labels.long']);
    expect(faults('PlaceTenant', { ...placed, labels: { a: 1 } })).toEqual(['data.labels.a']);
  });

  it.each([
    [{ version: 7 }, []],
    [{ absent: true }, []],
    [{ exists: true, node: 'n1', type: null, owner: null }, []],
    [{ labels: { zone: 'z1' }, fence: 7 }, []],
    [null, ['expect']],
    [[], ['expect']],
    [{}, ['expect']],
    [{ version: 0, exists: false }, ['expect.version', 'expect.exists']],
    [{ version: '7', node: 1 }, ['expect.version', 'expect.node']],
    [{ absent: true, version: 3 }, ['expect.absent']],
    [{ nod: 'n1' }, ['expect.nod']],
  ])('validates expect: %j has errors in %j', (expected, fields) => {
    const moved = { ...db1, node: 'n2' };
    const found = fields.length === 0 ? [] : faults('AssignResource', moved, expected);
    expect(found).toEqual(fields);
    check('AssignResource', moved, fields.length === 0 ? expected : undefined);
  });

  it('rejects fields of other kinds in expect', () => {
    const drop = { map: 'm' };
    expect(check('DropShardMap', drop, { exists: true }).partition).toBe(2);
    expect(faults('DropShardMap', drop, { owner: 'a' })).toEqual(['expect.owner']);
  });

  it('routes a tenant to the partition of its resources', () => {
    const routed: PartitionRouting[] = [];
    const spy = (routing: PartitionRouting) => routed.push(routing);
    validateCommand(BUILT_IN_KINDS, 'prod', 'EvictTenant', { data: { tenantId: 'acme' } }, spy);
    validateCommand(BUILT_IN_KINDS, 'prod', 'ReleaseResource', { data: db1 }, spy);
    const [tenant, resource] = routed;
    expect(tenant).toEqual({ key: 'tenants/acme/resources', prefix: true });
    expect(resource).toEqual(tenant);
  });

  it('routes renewals to the partition of the instances', () => {
    const renew = BUILT_IN_KINDS.command('RenewInstances')?.definition;
    const one = BUILT_IN_KINDS.command('DeregisterInstance')?.definition;
    const service = { service: 'api', instanceId: 'i', instanceIds: ['i'] };
    expect(renew?.routing('prod', service)).toEqual({ key: 'services/prod/api', prefix: true });
    expect(one?.routing('prod', service)).toEqual(renew?.routing('prod', service));
  });

  it('rejects expect on a multi-record command', () => {
    const data = { service: 'api', instanceIds: ['i'] };
    expect(faults('RenewInstances', data, { exists: true })).toEqual(['expect']);
  });

  it.each([
    ['RegisterInstance', { service: 's', instanceId: 'i', address: 'a', port: 0, ttlMs: 5 }],
    ['PutRoute', { table: 't', routeId: 'r', match: { host: 'a..b' }, targets: [] }],
    ['CreateShardMap', { map: 'm', keyspace: 'hash', shards: [{ shardId: 's', start: '' }] }],
  ])('rejects a malformed %s', (command, data) => {
    expect(refusal(command, data).code).toBe('INVALID_ARGUMENT');
  });
});

describe('batch validation', () => {
  const release = { command: 'ReleaseResource', data: db1 };
  const elsewhere = { command: 'EvictTenant', data: { tenantId: 'other' } };

  it('routes a batch like its commands', () => {
    expect(check('Batch', { commands: [release, release] })).toMatchObject({
      partition: 1,
      grows: false,
    });
    const assign = { command: 'AssignResource', data: { ...db1, node: 'n1' } };
    expect(check('Batch', { commands: [release, assign] }).grows).toBe(true);
  });

  it('reports the partition of each key if the partitions differ', () => {
    const error = refusal('Batch', { commands: [release, elsewhere] });
    expect(error.code).toBe('CROSS_PARTITION');
    expect(error.details['keys']).toEqual([
      { at: 0, command: 'ReleaseResource', key: 'tenants/acme/resources', partition: 1 },
      { at: 1, command: 'EvictTenant', key: 'tenants/other/resources', partition: 2 },
    ]);
  });

  it('allows at most 1,000 commands, and states the limit in the error', () => {
    const commands = Array.from({ length: 1_001 }, () => release);
    expect(refusal('Batch', { commands })).toMatchObject({
      code: 'TOO_LARGE',
      details: { limit: 'batchCommandsMax', max: 1_000 },
    });
  });

  it('rejects an unknown command with the same error as outside a batch', () => {
    const unknown = { command: 'PlaceTennant', data: { tenantId: 'acme' } };
    const faulty = { command: 'ReleaseResource', data: {} };
    const error = refusal('Batch', { commands: [faulty, release, unknown] });
    expect(error).toMatchObject({ code: 'UNKNOWN_COMMAND', status: 404 });
    expect(error.details).toEqual({ at: 2, nearest: 'PlaceTenant' });
  });

  it('rejects contradictory expect conditions as it does outside a batch', () => {
    const expecting = (expected: unknown) =>
      faults('Batch', { commands: [release, { ...release, expect: expected }] });
    const field = 'data.commands.1.expect';
    expect(expecting({ absent: true, version: 3 })).toEqual([`${field}.absent`]);
    expect(expecting({ absent: true, node: 'n1' })).toEqual([`${field}.absent`]);
    const many = Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`f${at}`, 1]));
    expect(expecting(many)).toHaveLength(20);
    expect(expecting({ ['x'.repeat(65_000)]: 1 })).toEqual([`${field}.${'x'.repeat(177)}…`]);
    expect(expecting([])).toEqual([field]);
    expect(check('Batch', { commands: [{ ...release, expect: { absent: true } }] })).toBeDefined();
  });

  it('names invalid fields by their position in the batch', () => {
    expect(
      faults('Batch', {
        commands: [
          { command: 'Batch', data: { commands: [] } },
          { command: 'ReleaseResource', data: { tenantId: 'acme' } },
          { ...release, expect: {}, extra: 1 },
          { ...release, expect: { version: 0, absent: false, node: 'n1' } },
          7,
        ],
      }),
    ).toEqual([
      'data.commands.0.command',
      'data.commands.1.data.resourceId',
      'data.commands.2.extra',
      'data.commands.2.expect',
      'data.commands.3.expect.version',
      'data.commands.3.expect.absent',
      'data.commands.4',
    ]);
    expect(faults('Batch', { commands: [], more: 1 }, { exists: true })).toEqual([
      'data.more',
      'expect',
      'data.commands',
    ]);
  });
});
