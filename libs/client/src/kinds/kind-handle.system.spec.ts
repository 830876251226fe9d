import { afterEach, beforeEach, describe, expect, it } from '@jest/globals';
import { parseKindDeclaration } from '@metad/kinds/rules';
import {
  MachineKind,
  ReservationKind,
  WorkloadKind,
} from '../../../../test/types/control-plane-kinds.js';
import {
  InstanceKind,
  isRuleViolation,
  LockKind,
  ResourceKind,
  ShardMapKind,
  TenantKind,
} from '../index.js';
import { MemoryMetad } from '../testing/index.js';

const written = [MachineKind, ReservationKind, WorkloadKind];
const parsed = written.reduce((kinds, kind) => [...kinds, parseKindDeclaration(kind, kinds)], []);
const web = { tenantId: 'acme', name: 'web' };
const machine = 'm1';
const ids = (records) => records.map(({ id }) => id);

let memory, metad;
beforeEach(async () => {
  memory = new MemoryMetad({ kinds: parsed, gathered: 'none' });
  metad = await memory.client({ namespace: 'prod', kinds: [], timeoutMs: 600_000 });
});
afterEach(() => memory.close());

describe.each([
  ['generated', parsed],
  ['TypeScript', written],
])('the handle of a %s kind', (_form, kinds) => {
  let machines, reservations, workloads;
  beforeEach(async () => {
    [machines, reservations, workloads] = kinds.map((kind) => metad.kind(kind));
    await machines.put({ machine, cpu: 8 });
  });

  it('writes, reads and deletes records by key, id or data', async () => {
    await reservations.put({ machine, slot: 1, cpu: 1 });
    const { record } = await reservations.patch({ machine, slot: 1, cpu: 2 });
    expect(await reservations.get({ machine, slot: 1 })).toEqual(record);
    expect(await reservations.find(record.data)).toEqual(record);
    expect(await reservations.in('other').find('m1/1')).toBeNull();
    await reservations.delete('m1/1', { expect: { cpu: { gte: 2 } } });
    await expect(reservations.get('m1/1')).rejects.toMatchObject({ code: 'NOT_FOUND' });
  });

  it('sends the other commands of the kind, with options', async () => {
    const { record } = await machines.command(
      'ClaimMachine',
      { machine, owner: 'me' },
      { dryRun: true },
    );
    expect(record.owner).toBe('me');
    expect((await machines.get(machine)).owner).toBeUndefined();
  });

  it('filters and sorts lists', async () => {
    for (const cpu of [2, 9]) await machines.put({ machine: `m${cpu}`, cpu });
    expect(ids(await machines.list({ freeCpu: { gt: 2 }, sort: '-freeCpu' }))).toEqual([
      'm9',
      'm1',
    ]);
    const { cursor } = await machines.page({}, { limit: 2 });
    expect(ids((await machines.page({}, { cursor })).items)).toEqual(['m9']);
  });

  it('builds the steps of a batch', async () => {
    const reserve = (slot, cpu) =>
      metad.batch([
        reservations.steps.put({ machine, slot, cpu }),
        machines.steps.check({ machine }, { freeCpu: { gte: 2 } }),
      ]);
    await reserve(1, 5);
    await expect(reserve(2, 2)).rejects.toMatchObject({ details: { at: 1, actual: 1 } });
    const error = await reserve(2, 4).catch((cause) => cause);
    expect(error.details).toMatchObject({ field: 'freeCpu', requested: 4, available: 3 });
    expect([undefined, 'capacity', 'unique'].map((rule) => isRuleViolation(error, rule))).toEqual([
      true,
      true,
      false,
    ]);
    expect(isRuleViolation(await reserve(2, 2).catch((cause) => cause))).toBe(false);
    expect(ids(await reservations.list())).toEqual(['m1/1']);
  });

  it('finalizes a deletion', async () => {
    await workloads.put({ ...web, cpu: 1 });
    const { data } = (await workloads.delete(web)).record;
    await workloads.finalize(data, 'cloud', { expect: { generation: data.generation } });
    expect(await workloads.find(web)).toBeNull();
  });

  it('updates a record with managed fields', async () => {
    let calls = 0;
    const { record } = await machines.update({ machine }, async (data) => {
      if (++calls === 1) await reservations.put({ machine, slot: 1, cpu: 3 });
      return { ...data, cpu: data.cpu + data.freeCpu };
    });
    expect(record.data).toMatchObject({ cpu: 13, freeCpu: 10 });
  });

  it('watches and caches only its kind', async () => {
    await workloads.put({ ...web, cpu: 8 });
    await machines.put({ machine: 'm2', cpu: 1 });
    const filter = { cpu: { gt: 4 } };
    const records = [];
    for await (const message of machines.watch(filter, { from: 'snapshot' })) {
      if (message.event === 'snapshot-end') break;
      records.push(message.record);
    }
    expect(ids(records)).toEqual([machine]);
    let onChange;
    const changed = new Promise((resolve) => (onChange = resolve));
    const cache = machines.cache({ filter, onChange });
    await cache.ready();
    expect(cache.get(machine)).toEqual(records[0]);
    await machines.patch({ machine, cpu: 2 });
    expect(await changed).toBeNull();
  });
});

describe('a handle', () => {
  const workloads = () => metad.kind(WorkloadKind);

  it.each([
    ['key.name is required', () => workloads().get({ ...web, name: undefined })],
    ['key.name is required', () => workloads().steps.check({ tenantId: 'acme' }, { absent: true })],
    ['id must have the form <tenantId>/<name>', () => workloads().delete(undefined)],
    ['params.tenantId is undefined', () => workloads().list({ tenantId: undefined })],
    ['filter.cpu.gt is undefined', () => workloads().watch({ cpu: { gt: undefined, lt: 2 } })],
    ['filter.cpu is undefined', () => workloads().cache({ filter: { cpu: undefined } })],
    [
      'expect.cpu is undefined',
      () => workloads().delete(web, { expect: { exists: true, cpu: undefined } }),
    ],
    ['expect.cpu is undefined', () => workloads().steps.patch(web, { expect: { cpu: undefined } })],
    [
      'compares only number and time fields',
      () => workloads().delete(web, { expect: { name: { gt: 'a' } } }),
    ],
    [
      'compares only number and time fields',
      () => metad.batch([workloads().steps.check(web, { 'status.address': { gt: 'a' } })]),
    ],
    ['kind must be a declaration', () => metad.kind('workload')],
    [
      'has no command that removes a finalizer',
      () => metad.kind(MachineKind).finalize(machine, 'cloud'),
    ],
    ['has no command that changes single fields', () => metad.kind(InstanceKind).patch({})],
  ])('reports: %s', async (message, call) => {
    await expect(async () => call()).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining(message),
    });
  });

  it('lists more than one page, up to the limit', async () => {
    const resources = metad.kind(ResourceKind);
    const steps = Array.from({ length: 1_002 }, (_, at) =>
      resources.steps.put({ tenantId: 'acme', resourceId: `r${at}`, node: 'n' }),
    );
    while (steps.length > 0) await metad.batch(steps.splice(0, 100));
    expect(new Set(ids(await resources.list())).size).toBe(1_002);
    expect(await resources.list({}, { limit: 1_001 })).toHaveLength(1_001);
  });

  it('uses the commands of built-in kinds, and creates no record by a patch', async () => {
    const tenants = metad.kind(TenantKind);
    const acme = { tenantId: 'acme', cell: 'eu' };
    await expect(tenants.patch(acme)).rejects.toMatchObject({ code: 'PRECONDITION_FAILED' });
    await tenants.put(acme);
    expect((await tenants.patch({ ...acme, tier: 'gold' })).record.data.tier).toBe('gold');
    expect((await tenants.delete('acme')).events[0].type).toBe('TenantEvicted');
    expect(await metad.kind(ShardMapKind).find('orders')).toBeNull();
    expect(await metad.kind(LockKind).list()).toEqual([]);
  });
});

describe("the client's update of a reconciled record", () => {
  it('ignores managed fields, and keeps a status that the result omits', async () => {
    const client = await memory.client('prod');
    const update = (change) => client.update('workload', 'acme/web', change);
    const status = { address: 'a' };
    await client.command('PutWorkload', { ...web, cpu: 1, status });
    expect((await update((data) => data)).outcome).toBe('noop');
    const { record, version } = await update(() => ({ ...web, cpu: 2, generation: 99 }));
    expect(record.data).toEqual({ ...web, cpu: 2, status, generation: version });

    await client.command('DeleteWorkload', web);
    const deleting = await update((data) => ({ ...data, status: {} }));
    expect(deleting).toMatchObject({
      outcome: 'applied',
      record: { data: { finalizers: ['cloud'] } },
    });
  });
});
