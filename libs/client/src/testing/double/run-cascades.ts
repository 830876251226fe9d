import { randomUUID } from 'node:crypto';
import { memoizeByObject, SerialQueue } from '@metad/foundation';
import { CascadeSweeper, type PartitionStateMachine } from '@metad/state-machine';
import type { MemoryPartitions } from './memory-partitions.js';

/**
 * Continues the cascades after every entry, because any entry may unblock a child. It uses no timer,
 * so a cascade gets as far as it can before the next turn of the event loop.
 */
export function runCascades(partitions: MemoryPartitions): void {
  const ports = {
    clock: { monotonic: () => partitions.time },
    driver: partitions.transactionDriver,
    newCommandId: randomUUID,
  };
  for (const partition of partitions.partitions()) {
    // A restore replaces the state machine.
    const sweeperOf = memoizeByObject(
      (machine: PartitionStateMachine) => new CascadeSweeper(ports, partition, machine),
    );
    let isQueued = false;
    const sweeps = new SerialQueue();
    partitions.onApplied(() => {
      if (isQueued || !partitions.machine(partition).records.cascades.hasParents) return;
      isQueued = true;
      void sweeps.run(async () => {
        isQueued = false;
        const sweeper = sweeperOf(partitions.machine(partition));
        sweeper.skipBackoff();
        for await (const _slice of sweeper.sweep());
      });
    });
  }
}
