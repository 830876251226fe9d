import { expect, it } from '@jest/globals';
import { asPartitionId } from '@metad/foundation';
import { BUILT_IN_KINDS } from '@metad/kinds/rules';
import { StateMachineHarness } from '@metad/state-machine/testing';
import { PartitionStateMachines } from './partition-state-machines.js';

it('counts the memory of every record that an applied batch keeps', () => {
  const log = new StateMachineHarness(BUILT_IN_KINDS);
  const assign = (node) =>
    Array.from({ length: 100 }, (_, at) => ({
      command: 'AssignResource',
      data: { tenantId: 'acme', resourceId: `r${at}`, node },
    }));
  log.send('Batch', { commands: assign('n1') });
  log.send('Batch', { commands: assign('n2') });

  const bytesPerChange: number[] = [];
  const machines = new PartitionStateMachines();
  machines.subscribe({
    applied: ({ changes }, bytes) => bytesPerChange.push(bytes / changes.length),
    kindsTakenUp: () => undefined,
  });
  const machine = machines.create(asPartitionId(1));
  for (const entry of log.entries) machine.apply(entry, undefined);

  // A small record takes about 500 bytes of the heap, and an update keeps two of them.
  expect(bytesPerChange.map((bytes) => Math.floor(bytes / 500))).toEqual([1, 2]);
});
