import { PowerLoss } from '@metad/raft/testing';
import type { UnsyncedDataCrashPolicy, DiskOperation, SimulatedDisk } from '@metad/raft/testing';

/**
 * The ways a node can crash: only the process dies, or the machine loses power and unsynced writes
 * may be lost.
 */
export const ENDS: readonly (readonly [what: string, fate: UnsyncedDataCrashPolicy | null])[] = [
  ['the process is killed', null],
  ['all unsynced writes are lost', { data: 'lost', names: 'lost' }],
  ['all unsynced writes survive', { data: 'kept', names: 'kept' }],
  [
    'unsynced data survives but unsynced directory entries are lost',
    { data: 'kept', names: 'lost' },
  ],
  ['unsynced directory entries survive but unsynced data is lost', { data: 'lost', names: 'kept' }],
  ['unsynced writes survive at random', { data: 'chance', names: 'chance' }],
];

export const isPowerLoss = (fault: unknown): boolean =>
  fault instanceof PowerLoss ||
  (fault instanceof Error && fault.cause !== undefined && isPowerLoss(fault.cause));

/**
 * Runs `live`, cuts the power during disk operation number `step` (a write is left incomplete), and
 * restarts the machine. Returns the interrupted operation, or null if `live` finished first.
 */
export async function cutDuring(
  disk: SimulatedDisk,
  step: number,
  fate: UnsyncedDataCrashPolicy | null,
  live: () => Promise<unknown>,
): Promise<DiskOperation | null> {
  disk.cutPowerAfter(step);
  await live().catch((fault: unknown) => {
    if (!isPowerLoss(fault)) throw fault;
  });
  const operation = disk.cutDuring?.operation ?? null;
  if (fate === null) disk.kill();
  else disk.crash(fate);
  return operation;
}
