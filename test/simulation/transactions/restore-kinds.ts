import { asLogIndex, asPartitionId } from '@metad/foundation';
import { BUILT_IN_KINDS, diffAppliedKinds, type AppliedKindSet } from '@metad/kinds/rules';
import {
  encodeJsonLogEntry,
  KindChangeJob,
  TransactionDriver,
  type PartitionStateMachine,
} from '@metad/state-machine';
import { EMPTY_RAFT_CONFIG } from '@metad/state-machine/testing';
import { RestoredKindsResolver } from '@metad/backup/restore/restored-kinds-resolver.js';
import { partitionOf } from './simulated-cluster.js';
import { check, type World } from './world.js';

/** Chooses the kinds as `metad restore` does, and runs the last step of `user` without faults. */
export async function restoreKinds(
  world: World,
  system: AppliedKindSet,
  machines: readonly PartitionStateMachine[],
) {
  const kinds = await resolveKinds(world, system, machines);
  const user = kinds.applied.find(({ kind }) => kind === 'user');
  for (const machine of machines) {
    const diff = diffAppliedKinds(machine.kinds, kinds);
    append(machine, encodeJsonLogEntry('kinds', world.stamp(), diff));
  }
  if (user?.next === undefined) return;
  if (user.releasing) world.count('release after a restore');
  const driver = new TransactionDriver({
    clock: world.clock,
    stamp: world.stamp,
    partitionOf,
    partitions: () => machines.map((_, at) => asPartitionId(at + 1)),
    leads: () => true,
    machine: (id) => machines[id - 1]!,
    propose: (id, entry) => Promise.resolve().then(() => append(machines[id - 1]!, entry)),
    linearize: async () => undefined,
    readIndex: async (id) => machines[id - 1]!.appliedIndex(),
    admit: () => null,
  });
  for (const [at, machine] of machines.entries()) {
    const job = new KindChangeJob(world.jobPorts(driver), {
      ...user,
      partition: asPartitionId(at + 1),
      machine,
    });
    let state;
    do state = await job.advance();
    while (state === 'running');
    check(state === 'finished', 'liveness: the last step after a restore does not finish', state);
  }
}

async function resolveKinds(
  world: World,
  system: AppliedKindSet,
  machines: readonly PartitionStateMachine[],
) {
  const snapshots = {
    latest: (id) => ({
      meta: {
        index: machines[id - 1]!.appliedIndex(),
        term: machines[id - 1]!.appliedTerm(),
        conf: EMPTY_RAFT_CONFIG,
      },
    }),
    read: (id) => machines[id - 1]!.capture().chunks(),
  };
  const resolver = new RestoredKindsResolver(system, BUILT_IN_KINDS, snapshots as never);
  for (const [at, machine] of machines.entries()) resolver.add(asPartitionId(at + 1), machine);
  const kinds = await resolver.resolve();
  if (resolver.notes.some((note) => note.startsWith('uniqueInNamespace')))
    world.count('constraint removed by a restore');
  const reached = Math.min(...machines.map((machine) => machine.kinds.generation));
  const addedIn = kinds.applied.flatMap((one) => Object.values(one.constraintsSince ?? {}));
  if (addedIn.some((generation) => generation > reached))
    world.count('lagging constraint kept by a restore');
  if (resolver.notes.some((note) => note.startsWith('the reference')))
    world.count('reference removed by a restore');
  return kinds;
}

function append(machine: PartitionStateMachine, data: Uint8Array) {
  const [index, term] = [asLogIndex(machine.appliedIndex() + 1), machine.appliedTerm()];
  return machine.apply({ index, term, kind: 'command', change: null, data }, undefined);
}
