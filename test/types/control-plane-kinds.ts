// Kinds that are defined in TypeScript, for the tests of kind handles.
import { defineKind } from '@metad/kinds/typescript';

export const MachineKind = defineKind({
  kind: 'machine',
  about: 'A machine and its capacity',
  key: ['machine'],
  fields: {
    machine: { type: 'id', pattern: '^m' },
    cpu: { type: 'integer', min: 0, optional: false },
    freeCpu: { type: 'integer', remainderOf: 'cpu' },
    state: { type: 'enum', values: ['ready', 'draining'], default: 'ready' },
    seenAt: { type: 'time', optional: true },
    tags: { type: 'list' },
    labels: { type: 'labels' },
  },
  indexes: ['freeCpu', 'state', 'tags', ['state', 'seenAt']],
  owner: true,
});

export const ReservationKind = defineKind({
  kind: 'reservation',
  about: 'Capacity that a workload holds',
  key: ['machine', 'slot'],
  parent: { kind: 'machine', by: ['machine'], required: true },
  fields: { slot: { type: 'integer' }, cpu: { type: 'integer', min: 0, consumes: 'freeCpu' } },
});

export const WorkloadKind = defineKind({
  kind: 'workload',
  about: 'What a tenant asked for',
  key: ['tenantId', 'name'],
  reconciled: true,
  finalizers: ['cloud'],
  fields: {
    cpu: { type: 'integer', min: 0 },
    status: {
      type: 'object',
      optional: true,
      fields: { address: { type: 'text', optional: true } },
    },
  },
  indexes: ['status.address', 'deletingAt'],
});
