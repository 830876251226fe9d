import type { PartitionId } from '@metad/foundation';
import type { PartitionStateMachine } from '@metad/state-machine';
import type { PartitionStateMachines } from '../state/partition-state-machines.js';
import { noLocalReplicaError } from './replica-requests.js';

/**
 * Returns the state machine of a partition. Throws a retryable error if this node has none, because
 * a replica can be deleted while a request waits.
 */
export function requireLocalMachine(
  machines: PartitionStateMachines,
  partition: PartitionId,
): PartitionStateMachine {
  if (!machines.has(partition)) throw noLocalReplicaError(partition);
  return machines.user(partition);
}
