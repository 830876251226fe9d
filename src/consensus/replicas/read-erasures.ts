import type { PartitionId } from '@metad/foundation';
import type { RememberedErasures } from '@metad/state-machine';
import type { PartitionStateMachines } from '../state/partition-state-machines.js';
import { requireLocalMachine } from './local-machine.js';
import type { ReplicaLocator } from './replica-locator.js';

/** Returns the erasures that a replica of a partition remembers, on this node or another. */
export const readErasures = (
  locator: ReplicaLocator,
  machines: PartitionStateMachines,
  partition: PartitionId,
): Promise<RememberedErasures> =>
  locator.runOnReplica(partition, ['retention', 'erasures', { partition }], () =>
    requireLocalMachine(machines, partition).erasures(),
  );
