// The conditions under which a change of the layout keeps every write and the whole history.
import type { PartitionId } from '@metad/foundation';
import type { PartitionStateMachine, SystemState } from '@metad/state-machine';
import { RestoreRefused } from '../restore-time.js';

export function requirePaused(partition: PartitionId, machine: PartitionStateMachine): void {
  if (machine.isPaused && machine.transactions.openPartCount === 0) return;
  const state = machine.isPaused ? 'has an open transaction' : 'is not paused';
  throw new RestoreRefused(
    `partition ${partition} ${state} at the end of the backup, so later writes would be lost: ` +
      'run metactl cluster pause-writes and then metactl backup create, or rehearse under another --cluster',
  );
}

/** `after` is the index of the snapshot with which the backup of the partition begins, or 0. */
export function requireWholeHistory(
  partition: PartitionId,
  machine: PartitionStateMachine,
  after: number,
): void {
  const { index } = machine.horizon();
  if (after <= index) return;
  throw new RestoreRefused(
    `the backup lacks the history of partition ${partition} in entries ${index + 1} to ${after}: ` +
      'make a new backup without --keep and --without-history; if the nodes no longer have those entries, ' +
      'dump the history from PostgreSQL and remove it with metactl retention trim',
  );
}

/** The limit counts per partition, so gathering could make the new cluster trim most of the history. */
export function requireRetained(entries: number, policy: SystemState['retention']): void {
  const entriesMax = policy?.maxEntries ?? Infinity;
  if (entries <= entriesMax) return;
  throw new RestoreRefused(
    `a new log would have ${entries} entries, but the retention policy keeps only ${entriesMax}: ` +
      'raise that with metactl retention set --max-entries, or trim the history, and make a new backup',
  );
}
