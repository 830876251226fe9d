import { BUILT_IN_KINDS, type RawKindDeclaration } from '@metad/kinds/rules';
import type { ApplyResult } from '../outcome.js';
import { StateMachineHarness } from './state-machine-harness.js';

export const machine = {
  kind: 'machine',
  about: 'A machine and its capacity',
  key: ['machine'],
  fields: {
    cpu: { type: 'integer', min: 0 },
    freeCpu: { type: 'integer', remainderOf: 'cpu' },
    note: { type: 'text', optional: true, maxLength: 60_000 },
  },
} as const;

export const reservation = {
  kind: 'reservation',
  about: 'Capacity that a workload holds',
  key: ['machine', 'name'],
  parent: { kind: 'machine', by: ['machine'], required: true },
  ttl: 'optional',
  fields: { cpu: { type: 'integer', min: 0, consumes: 'freeCpu' } },
} as const;

export const workload = {
  kind: 'workload',
  about: 'What a tenant asked for',
  key: ['name'],
  owner: true,
  reconciled: true,
  finalizers: ['cloud', 'dns'],
  fields: {
    cpu: { type: 'integer', min: 0 },
    status: {
      type: 'object',
      optional: true,
      fields: { address: { type: 'text', optional: true } },
    },
  },
} as const;

export const org = {
  kind: 'org',
  about: 'A customer and its quota',
  key: ['org'],
  cascade: true,
  fields: {
    clusters: { type: 'integer', min: 0 },
    clustersLeft: { type: 'integer', remainderOf: 'clusters' },
  },
} as const;

export const cell = {
  kind: 'cell',
  about: 'A place for clusters',
  key: ['cell'],
  fields: {
    slots: { type: 'integer', min: 0 },
    freeSlots: { type: 'integer', remainderOf: 'slots' },
    note: machine.fields.note,
  },
} as const;

/** Declares a cluster that counts against its organization, and whose brokers consume the given names. */
export const withBrokers = (consumes: unknown): RawKindDeclaration => ({
  kind: 'cluster',
  about: 'A cluster and its placement',
  key: ['org', 'name'],
  parent: { kind: 'org', by: ['org'], required: true },
  references: [
    { kind: 'cell', by: ['cell'] },
    { kind: 'cell', by: ['movingTo'], as: 'next' },
  ],
  consumes: 'org.clustersLeft',
  ttl: 'optional',
  fields: {
    cell: { type: 'id', optional: true },
    movingTo: { type: 'id', optional: true },
    brokers: { type: 'integer', min: 1, ...(consumes !== undefined && { consumes }) },
  },
});

export const cluster = withBrokers(['cell.freeSlots', 'next.freeSlots']);

/** Returns a partition at feature level 4 in which the given kinds are applied. */
export function partitionWith(...kinds: readonly RawKindDeclaration[]): StateMachineHarness {
  const harness = new StateMachineHarness(BUILT_IN_KINDS);
  harness.level = 4;
  for (const written of kinds) harness.kinds({ type: 'ApplyKind', written });
  return harness;
}

/** Returns `applied`, `noop`, or the rule that rejected a command. */
export const resultOf = ({ outcome }: ApplyResult): string =>
  outcome.accepted ? (outcome.changed ? 'applied' : 'noop') : outcome.rejection.rule;
