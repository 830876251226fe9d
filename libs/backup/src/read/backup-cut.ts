/** Applies the needs of transactions to a backup. Nothing here depends on its feature level. */
import { formatIsoTime } from '@metad/eventsourcing';
import { asLogIndex, asPartitionId, type PartitionId } from '@metad/foundation';
import {
  findConsistentCut,
  readSnapshotNeeds,
  type AvailableLog,
  type ConsistentCut,
  type EntryReference,
} from '@metad/state-machine';
import { partitionFault, type BackupManifest } from '../manifest.js';
import { findBackedUpLogRange } from './history.js';
import type { LogAndSnapshotStores } from './stores.js';

/** Opens the range of a partition that restores `moment`, or its latest range for null. */
export async function openBackedUpLog(
  manifest: BackupManifest,
  { archive, snapshots }: LogAndSnapshotStores,
  partition: PartitionId,
  moment: number | null,
): Promise<AvailableLog> {
  const { after, last } = findBackedUpLogRange(manifest, partition, moment);
  const fail = (fault: unknown): never => {
    throw partitionFault(partition, fault);
  };
  return {
    partition,
    after,
    last,
    endsAtGap: last < findBackedUpLogRange(manifest, partition).last,
    snapshotNeeds:
      after === 0 || partition === 0
        ? []
        : await readSnapshotNeeds(snapshots.read(partition, asLogIndex(after))).catch(fail),
    async *read(from) {
      try {
        yield* archive.read(partition, from);
      } catch (fault) {
        fail(fault);
      }
    },
  };
}

/** Like `openBackedUpLog`, for all partitions except partition 0. */
export async function openUserLogs(
  manifest: BackupManifest,
  stores: LogAndSnapshotStores,
  moment: number | null,
): Promise<AvailableLog[]> {
  const logs: AvailableLog[] = [];
  for (const { partition } of manifest.partitions) {
    if (partition === 0) continue;
    logs.push(await openBackedUpLog(manifest, stores, asPartitionId(partition), moment));
  }
  return logs;
}

/** Returns an entry for lack of which the logs have no consistent cut, or null if they have one. */
export async function findMissingEntry(
  logs: readonly AvailableLog[],
): Promise<EntryReference | null> {
  if (logs.every(({ snapshotNeeds }) => snapshotNeeds.length === 0)) return null;
  return (await findConsistentCut(logs)).missing;
}

export const describeMissingEntry = ({ partition, index }: EntryReference): string =>
  `a snapshot at which the backup begins contains part of a transaction that depends on entry ${index} of partition ${partition}, and the backup lacks that entry`;

/** Returns a line for each log that a cut shortens. */
export function describeLosses({ logs }: ConsistentCut): string[] {
  return [...logs].flatMap(([partition, { limit, end, cause }]) => {
    if (cause === null) return [];
    const entries = limit - end === 1 ? 'log entry' : `${limit - end} log entries`;
    return `partition ${partition} loses its last ${entries}, from ${formatIsoTime(cause.time)} on, because partition ${cause.need.partition} lacks part of a transaction`;
  });
}
