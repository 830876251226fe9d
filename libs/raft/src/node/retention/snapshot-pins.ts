import { asLogIndex, type LogIndex } from '@metad/foundation';
import type { RaftNodeOptions } from '../node-options.js';
import type { Partition } from '../partition/partition.js';
import { holdsEntries } from './base-replay.js';

/** Returns the index of the oldest entry in the partition's archive or log. */
export function oldestEntry({ id, stored }: Partition, { retention }: RaftNodeOptions): LogIndex {
  const archived = retention?.archive?.ranges(id)[0]?.first ?? Infinity;
  return asLogIndex(Math.min(archived, stored.firstIndex()));
}

/**
 * Returns the indexes of the snapshots that pruning must spare: the base, and the snapshots from
 * which later bases will be made. The pins follow from the state machine and the files, so they
 * need no storage of their own.
 */
export function pinnedSnapshots(partition: Partition, options: RaftNodeOptions): LogIndex[] {
  const { retention, snapshots } = options;
  const { id, machine } = partition;
  if (retention === undefined || machine.horizonIndex === undefined) return [];
  const indexes = snapshots.indexes(id);
  const horizon = machine.horizonIndex();
  const pins: LogIndex[] = [];

  // A restarted replica learns its horizon only when it has applied its log again.
  const mayHaveHorizon = horizon > 0 || partition.appliedIndex < partition.lastIndexAtOpen;
  const oldest = oldestEntry(partition, options);
  if (oldest > 1 && (mayHaveHorizon || retention.archiveMs !== undefined)) {
    const start = indexes.find((index) => index >= oldest - 1);
    if (start !== undefined) pins.push(start);
  }

  let previous = 0;
  for (const target of [partition.pendingBase, horizon, ...(machine.futureHorizons?.() ?? [])]) {
    const index = indexes.findLast((held) => held <= target);
    if (index === undefined || !holdsEntries(partition, retention.archive, index, target)) continue;
    // An earlier snapshot than the future horizon itself is kept only if it is no larger than the
    // entries whose replay it saves.
    const isWorthKeeping = index - previous >= partition.snapshotEntriesWorth;
    const isNeeded = index === target || target === horizon || target === partition.pendingBase;
    if (!isNeeded && !isWorthKeeping) continue;
    pins.push(index);
    previous = index;
  }
  return pins;
}
