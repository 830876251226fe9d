// Tests the types of filters, partial patches and deletes. This file is only compiled.
import type { KindPutData, MetadClient } from '@metad/client';
import { defineKind } from '@metad/kinds/typescript';
import { MachineKind, WorkloadKind } from './control-plane-kinds.js';

const MountKind = defineKind({
  kind: 'mount',
  about: 'A volume on a machine',
  key: ['volume'],
  fields: { machine: { type: 'id' }, path: { type: 'text' } },
  references: [{ kind: 'machine', by: ['machine'] }],
});

declare const metad: MetadClient;
declare const ofMachine: Partial<KindPutData<typeof MachineKind>>;
declare const ofWorkload: Partial<KindPutData<typeof WorkloadKind>>;
declare const ofMount: Partial<KindPutData<typeof MountKind>>;
const machines = metad.kind(MachineKind);
const mounts = metad.kind(MountKind);
const machine = 'm1';

await machines.patch({ ...ofMachine, machine, state: 'ready', seenAt: null });
await machines.patch({ machine, cpu: ofMachine.cpu });
await mounts.patch({ ...ofMount, volume: 'v' });
metad.kind(WorkloadKind).steps.patch({ ...ofWorkload, tenantId: 'acme', name: 'web' });
// @ts-expect-error The key is missing.
await machines.patch(ofMachine);
// @ts-expect-error A field is misspelt.
await machines.patch({ ...ofMachine, machine, cpus: 1 });
// @ts-expect-error A value has the wrong type.
await machines.patch({ ...ofMachine, machine, cpu: '1' });
// @ts-expect-error A patch cannot set a remainder.
await machines.patch({ ...ofMachine, machine, freeCpu: 1 });

await mounts.list({ machine: { in: [machine] }, sort: '-createdAt' });
await metad.query('ListResources', { node: { in: ['a'] }, sort: 'createdAt' });
machines.cache({ filter: { cpu: { in: [1, 2] } } });
metad.watch({ kind: 'resource', node: { in: ['a'] } });
// @ts-expect-error The field has no index.
await mounts.list({ path: '/' });
// @ts-expect-error An enum value is misspelt.
await machines.list({ state: { in: ['redy'] } });
// @ts-expect-error Only filters have this operator.
await machines.delete(machine, { expect: { cpu: { in: [1] } } });

await machines.delete(machine, { ifExists: true });
await metad.transaction([machines.steps.delete(machine, { ifExists: true })]);
// @ts-expect-error Only a delete has this option.
await machines.patch({ machine }, { ifExists: true });
