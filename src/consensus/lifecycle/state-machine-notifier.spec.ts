import { describe, expect, it } from '@jest/globals';
import { SYSTEM_PARTITION } from '@metad/contract';
import { asLogIndex, asLogTime, asPartitionId, asRaftTerm } from '@metad/foundation';
import { encodeJsonLogEntry } from '@metad/state-machine';
import { StateMachineNotifier } from './state-machine-notifier.js';
import { PartitionStateMachines } from '../state/partition-state-machines.js';

describe('MachineNotifier', () => {
  it('passes a change of the cluster to the kinds, the rules and the directory, in order', () => {
    const calls: string[] = [];
    const machines = new PartitionStateMachines();
    const kinds = { learn: () => calls.push('kinds') } as never;
    const rules = { learn: () => calls.push('rules') } as never;
    const directory = { update: () => calls.push('directory') } as never;
    new StateMachineNotifier(machines, {} as never, kinds, rules, directory, null).onModuleInit();
    const data = encodeJsonLogEntry(
      'system',
      { time: asLogTime(1), monotonic: 1, level: 1 },
      {
        type: 'InitCluster',
        clusterId: 'c',
        incarnation: 'i',
        began: { disks: { n1: 'a' }, partitions: 1 },
      },
    );
    const entry = {
      index: asLogIndex(1),
      term: asRaftTerm(1),
      kind: 'command',
      change: null,
      data,
    } as const;
    machines.create(SYSTEM_PARTITION).apply(entry, undefined);
    expect(calls).toEqual(['kinds', 'rules', 'directory']);
  });

  it.each([0, 1])('must have subscribed before partition %i is opened', (partition) => {
    const open = () => new PartitionStateMachines().create(asPartitionId(partition));
    expect(open).toThrow('a listener subscribes before a partition is opened');
  });
});
