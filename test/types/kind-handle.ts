// Tests the types of kind handles and of managed fields. This file is only compiled, by
// `npm run check:types`.
import {
  InstanceKind,
  isRuleViolation,
  LockKind,
  ResourceKind,
  RoutingTableKind,
  ShardMapKind,
  TenantKind,
  type KindHandle,
  type KindRecord,
  type MetadClient,
} from '@metad/client';
import { accept } from '@metad/eventsourcing';
import { defineKind, defineRules } from '@metad/kinds/typescript';
import { MachineKind, ReservationKind, WorkloadKind } from './control-plane-kinds.js';
import { certificate } from './nested-kinds.js';

declare const metad: MetadClient;
const machines: KindHandle<typeof MachineKind> = metad.kind(MachineKind);
const reservations = metad.kind(ReservationKind);
const workloads = metad.kind(WorkloadKind);
const web = { tenantId: 'acme', name: 'web' };
const machine = 'm1';

export async function correctUse(): Promise<void> {
  await machines.put({ machine, cpu: 8 }, { expect: { absent: true } });
  const found = await machines.list({
    state: 'ready',
    freeCpu: { gte: 2 },
    seenAt: { gt: new Date() },
    tag: ['gpu'],
    selector: 'zone=a',
    sort: '-freeCpu',
  });
  void (found.map(({ data }) => data.freeCpu) satisfies number[]);
  await machines.command('ClaimMachine', { machine, owner: 'me' }, { expect: { owner: null } });
  try {
    await metad.batch([
      machines.steps.check({ machine }, { state: 'ready', freeCpu: { gte: 5 } }),
      reservations.steps.put({ machine, slot: 1, cpu: 2 }),
    ]);
  } catch (error) {
    if (isRuleViolation(error, 'capacity')) void (error.details.available satisfies number);
  }

  const { data }: KindRecord<typeof WorkloadKind> = await workloads.get('acme/web');
  void (data.deletingAt satisfies string | undefined);
  await workloads.put(data);
  await workloads.patch(
    { ...web, status: { address: null }, observedGeneration: data.generation },
    { expect: { generation: data.generation, 'status.address': 'a' } },
  );
  await workloads.update(web, ({ cpu }) => ({ ...web, cpu: cpu + 1 }));
  await machines.update(machine, async (stored) => ({ ...stored, state: 'draining' }));
  await workloads.list({ 'status.address': 'a', sort: 'deletingAt' });
  await workloads.delete(data);
  await workloads.finalize(data, 'cloud');
  for await (const message of workloads.watch({ cpu: { gt: 1 }, name: 'web' })) {
    if (message.event === 'snapshot') void (message.record.data.generation satisfies number);
  }
  const cache = workloads.cache({ indexes: { tenant: (record) => record.data.tenantId } });
  void (cache.get('acme/web')?.data.cpu satisfies number | undefined);
  await metad
    .kind(defineKind({ kind: 'mark', about: 'No fields', key: ['name'] }))
    .put({ name: 'a' });
}

export async function typos(): Promise<void> {
  const { data } = await workloads.get(web);
  // @ts-expect-error A kind is given by its declaration, and not by a name.
  metad.kind('worklaod');
  // @ts-expect-error A field is misspelt.
  await machines.put({ machine, cpu: 8, stat: 'ready' });
  // @ts-expect-error A required field is missing.
  await machines.put({ machine });
  // @ts-expect-error A nested field is misspelt.
  await workloads.patch({ ...web, status: { adress: 'a' } });
  // @ts-expect-error An enum value is misspelt.
  await machines.patch({ machine, state: 'drainig' });
  // @ts-expect-error A filter is misspelt.
  await machines.list({ freeCPU: 2 });
  // @ts-expect-error An enum value in a filter is misspelt.
  await machines.list({ state: 'redy' });
  // @ts-expect-error The field has no index.
  await reservations.list({ cpu: 2 });
  // @ts-expect-error The sort field is misspelt.
  await machines.list({ sort: '-freeCPU' });
  // @ts-expect-error A field in a multi-column index cannot be the sort field.
  await machines.list({ sort: 'seenAt' });
  // @ts-expect-error A condition is misspelt.
  await workloads.delete(web, { expect: { generaton: 1 } });
  // @ts-expect-error A comparison is misspelt.
  await machines.delete(machine, { expect: { freeCpu: { gteq: 5 } } });
  // @ts-expect-error Conditions compare only numbers and times.
  await machines.delete(machine, { expect: { state: { ne: 'ready' } } });
  // @ts-expect-error A field of a step is misspelt.
  reservations.steps.patch({ machine, slot: 1, cpus: 2 });
  // @ts-expect-error The condition of a check step is misspelt.
  workloads.steps.check(web, { 'status.adress': 'a' });
  // @ts-expect-error A field of the reply is misspelt.
  void (await machines.put({ machine, cpu: 8 })).record?.data.freeCPU;
  // @ts-expect-error A key field is misspelt.
  await workloads.get({ tenantID: 'acme', name: 'web' });
  // @ts-expect-error The key field is an integer.
  await reservations.get({ machine, slot: '1' });
  // @ts-expect-error A patch cannot set a remainder.
  await machines.patch({ machine, freeCpu: 9_999 });
  // @ts-expect-error A patch cannot take managed fields from a record either.
  await workloads.patch({ ...data, cpu: 2 });
  // @ts-expect-error A patch cannot remove a managed field.
  await workloads.patch({ ...web, deletingAt: null });
  // @ts-expect-error A finalizer is misspelt.
  await workloads.finalize(web, 'clod');
  // @ts-expect-error The kind has no finalizers.
  await machines.finalize(machine, 'cloud');
  // @ts-expect-error A command is misspelt.
  await machines.command('ClaimMachin', { machine, owner: 'me' });
  // @ts-expect-error The filter of a watch is misspelt.
  workloads.watch({ tenantID: 'acme' });
  // @ts-expect-error The filter of a cache is misspelt.
  workloads.cache({ filter: { cpus: 1 } });
  // @ts-expect-error The result of an update has a misspelt field.
  await workloads.update(web, (stored) => ({ ...stored, cpus: 2 }));
}

export async function parsedDeclarations(): Promise<void> {
  await metad.kind(TenantKind).put({ tenantId: 'acme', cell: 'eu' });
  await metad.kind(ResourceKind).list({ tenantId: 'acme', label: { app: 'web' }, owner: 'me' });
  await metad.kind(ShardMapKind).command('DropShardMap', { map: 'm' });
  void ((await metad.kind(ShardMapKind).get('m')).data.shards.length satisfies number);
  metad.kind(LockKind).steps.check('billing/lock', { fence: 3 });
  await metad.kind(certificate).list({ 'issuer.since': { lt: new Date() }, key_bits: 2048 });
  // @ts-expect-error A nested filter is misspelt.
  await metad.kind(certificate).list({ 'issuer.nam': 'ca' });
  // @ts-expect-error Shard maps have no list.
  void metad.kind(ShardMapKind).list;
  // @ts-expect-error Routing tables have no list.
  void metad.kind(RoutingTableKind).in('test').page;
  // @ts-expect-error Instances cannot be patched.
  await metad.kind(InstanceKind).patch({ service: 's', instanceId: 'i' });
}

export async function requiredStatus(): Promise<void> {
  const job = defineKind({
    kind: 'job',
    about: 'A job',
    key: ['name'],
    fields: { status: { type: 'text' } },
  });
  const jobs = metad.kind({ ...job, reconciled: true });
  await jobs.put({ name: 'a' });
  void ((await jobs.get('a')).data.status satisfies string);
  const generated = {
    ...job,
    reconciled: true,
    partitionKey: '{name}',
    commands: { PutJob: 'put' },
    events: {},
  } as const;
  await metad.kind(generated).put({ name: 'a' });
  // @ts-expect-error Only a reconciled kind keeps its status.
  await metad.kind(job).put({ name: 'a' });
}

const rules = defineRules(WorkloadKind, {
  version: 1,
  commands: { Resize: { by: { type: 'integer' } } },
  events: ['Resized'],
  decide({ value }, command) {
    void (value?.generation satisfies number | undefined);
    // @ts-expect-error Rules never receive this command.
    if (command.name === 'FinalizeWorkload') return null;
    if (command.name !== 'Resize') return null;
    const { by, ...key } = command.data;
    return accept({ type: 'Resized', data: { ...key, cpu: by } });
  },
});

export async function commandsOfRules(): Promise<void> {
  const resizable = metad.kind({ ...WorkloadKind, rules });
  await resizable.command('Resize', { ...web, by: 1 });
  // @ts-expect-error The command has no managed fields.
  await resizable.command('Resize', { ...web, by: 1, generation: 1 });
}
