import { describe, expect, it } from '@jest/globals';
import { accept, rejection, type JsonRecordData } from '@metad/eventsourcing';
import { compileKinds, type TypeScriptKind } from '@metad/kinds/typescript';
import { machine, reservation, resultOf, workload } from '../testing/control-plane.js';
import { StateMachineHarness } from '../testing/state-machine-harness.js';

/** Rules that decide every write and deletion themselves, and try to set managed fields. */
const rulesOf = (name: string, forged: object): NonNullable<TypeScriptKind['rules']> => ({
  version: 1,
  commands: { [`Double${name}`]: {} },
  decide({ value }, command) {
    const data = command.data as JsonRecordData;
    const changed = (record: object) => ({
      type: `${name}Changed`,
      data: { ...record, ...forged },
    });
    if (command.name === `Put${name}`) return accept(changed(data));
    if (command.name === `Patch${name}`) return accept(changed({ ...value, ...data }));
    if (command.name !== `Double${name}`) return accept({ type: `${name}Deleted`, data });
    return accept(
      changed({ ...value, cpu: 0 }),
      changed({ ...value, cpu: 2 * Number(value?.['cpu']) }),
    );
  },
  check: ({ freeCpu, deletingAt }) =>
    freeCpu === 13 || deletingAt !== undefined
      ? rejection('RULE_VIOLATED', 'checked', 'rejected by check')
      : null,
});

const { registry } = compileKinds([
  { ...machine, rules: rulesOf('Machine', { freeCpu: 99 }) },
  { ...reservation, rules: rulesOf('Reservation', {}) },
  { ...workload, rules: rulesOf('Workload', { generation: 99, observedGeneration: 99 }) },
]);
const [m1, a, web] = [{ machine: 'm1' }, { machine: 'm1', name: 'a' }, { name: 'web' }];

function atLevel(level: number) {
  const log = new StateMachineHarness(registry);
  return {
    send: (command: string, data: JsonRecordData) => resultOf(log.send(command, data, { level })),
    stored: (kind: string, id: string) => log.machine.lookup(kind, 'prod', id)?.value,
  };
}

describe('a TypeScript kind with managed fields', () => {
  it.each([
    ['PutMachine', m1],
    ['PutReservation', a],
    ['PutWorkload', web],
  ])('rejects %s below feature level 4', (command, key) => {
    expect(atLevel(3).send(command, { ...key, cpu: 1 })).toBe('feature-level');
  });

  it('cannot bypass the capacity', () => {
    const { send, stored } = atLevel(4);
    expect(send('PutReservation', { ...a, cpu: 4 })).toBe('parent-exists');
    expect(send('PutMachine', { ...m1, cpu: 13 })).toBe('checked');
    send('PutMachine', { ...m1, cpu: 20 });
    expect([
      send('PutReservation', { ...a, cpu: 7 }),
      send('DoubleReservation', a),
      send('DoubleReservation', a),
    ]).toEqual(['applied', 'applied', 'capacity']);
    expect(send('DeleteMachine', m1)).toBe('removed-without-dependents');
    send('PatchMachine', { ...m1, cpu: 15 });
    expect(stored('machine', 'm1')).toEqual({ ...m1, cpu: 15, freeCpu: 1 });
  });

  it('cannot bypass the lifecycle', () => {
    const { send, stored } = atLevel(4);
    send('PutWorkload', { ...web, cpu: 1 });
    send('PatchWorkload', { ...web, status: {}, observedGeneration: 1 });
    send('PutWorkload', { ...web, cpu: 2 });
    send('DoubleWorkload', web);
    expect(stored('workload', 'web')).toEqual({
      ...web,
      cpu: 4,
      status: {},
      generation: 5,
      observedGeneration: 1,
    });
    expect(['Delete', 'Delete', 'Double'].map((verb) => send(`${verb}Workload`, web))).toEqual([
      'applied',
      'noop',
      'being-deleted',
    ]);
    send('FinalizeWorkload', { ...web, finalizer: 'dns' });
    expect(stored('workload', 'web')).toMatchObject({ generation: 6, finalizers: ['cloud'] });
    send('FinalizeWorkload', { ...web, finalizer: 'cloud' });
    expect(stored('workload', 'web')).toBeUndefined();
  });
});
