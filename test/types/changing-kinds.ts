// Checks the types of a kind with computed fields. This file is compiled but never run.
import type { MetadClient } from '@metad/client';
import { MachineKind } from './control-plane-kinds.js';

const DatabaseKind = {
  kind: 'database',
  about: 'Databases',
  key: ['name'],
  partitionKey: 'kinds/database/{namespace}/{name}',
  fields: {
    sizeGb: { type: 'integer', from: 'self.sizeMb / 1024', index: true },
    sizeMb: { type: 'integer', from: 'self.sizeGb * 1024', index: true },
    zone: { type: 'text', optional: true, from: 'self.zones[0]' },
    zones: { type: 'list', max: 4, from: '[self.zone]', index: true },
    endpoint: { type: 'text', from: 'self.name' },
  },
  commands: { PutDatabase: 'put', PatchDatabase: 'patch' },
  events: { DatabaseChanged: 'put' },
  indexes: [['sizeGb', 'endpoint']],
  keepUnknownFields: true,
  computedFields: ['endpoint'],
  replacedFields: { sizeGb: 'sizeMb', zone: 'zones' },
} as const;

export async function expandedKind(metad: MetadClient, name: string): Promise<[number, string]> {
  const databases = metad.kind(DatabaseKind);
  await databases.put({ name, sizeMb: 1 });
  await databases.update(name, (data) => ({ ...data, sizeMb: data.sizeMb + 1 }));
  await databases.list({ sizeMb: { gt: 1 }, zones: 'a' });
  // @ts-expect-error The newer field of a pair is required.
  await databases.put({ name });
  // @ts-expect-error The older field is hidden.
  await databases.patch({ name, sizeGb: 1 });
  // @ts-expect-error The older field is hidden.
  await databases.list({ sizeGb: 1 });
  const { data } = await databases.get(name);
  await databases.put({ ...data, sizeMb: 2 });
  // @ts-expect-error A put gives no computed field.
  await databases.put({ name, sizeMb: 1, endpoint: 'proxy' });
  // @ts-expect-error The older field is hidden.
  void data.sizeGb;
  return [data.sizeMb, data.endpoint];
}

export async function addedOption(metad: MetadClient): Promise<void> {
  const machines = metad.kind({ ...MachineKind, keepUnknownFields: true });
  await machines.put({ machine: 'm1', cpu: 1 });
  // @ts-expect-error The handle is still typed.
  await machines.put({ machine: 'm1', cpu: '1' });
  metad.reconcile({ ...MachineKind, keepUnknownFields: true }, { name: 'a' }, { reconcile() {} });
}
