import type { ClusterLogPosition } from '@metad/contract';
import { asLogIndex } from '@metad/foundation';
import { partitionsForFilter, type WatchFilter } from '@metad/kinds/queries';
import type { WatchedLog, WatchPartitionStatusSource } from '../watch-ports.js';
import { watchStartIndex } from '../watch-request.js';

// The unit of the costs is one log entry or one record.
/** A replay first restores a state machine, and applies the entries up to the watch's position. */
const replayCost = 10_000;
/** A snapshot waits for its turn, and its consumer builds a second copy. */
const snapshotCost = 1_000;
/** The number of records that is assumed if this node has no replica in which to count them. */
const recordsAssumed = 5_000;

/**
 * Returns true if a snapshot would be no older than `from`, and cheaper than the log after `from`.
 * A snapshot is never older than its partition's head, and heads never decrease.
 *
 * The need for a replay is not enough. The watches of a failed node share a few replays, whereas each
 * would need its own snapshot, which may have millions of records.
 */
export function prefersSnapshot(
  filter: WatchFilter,
  from: ClusterLogPosition,
  source: Pick<WatchedLog, 'head' | 'isReplayed' | 'countRecords'>,
  partitions: WatchPartitionStatusSource,
): boolean {
  const known = new Set<number>(partitions.partitions());
  if ([...from.indexes.keys()].some((partition) => !known.has(partition))) return false;
  const covered = partitionsForFilter(filter, partitions);
  let missed = 0;
  let needsReplay = false;
  for (const partition of covered) {
    const head = source.head(partition);
    const index = watchStartIndex(partition, from) ?? head;
    if (index > head) return false;
    missed += head - index;
    needsReplay ||= index < head && source.isReplayed(partition, asLogIndex(index));
  }
  const { namespace, kind } = filter;
  const counts = covered.flatMap((one) => source.countRecords(one, namespace, kind) ?? []);
  const counted = counts.reduce((sum, count) => sum + count, 0);
  const total = counts.length === 0 ? recordsAssumed : (counted * covered.length) / counts.length;
  return snapshotCost + total < missed + (needsReplay ? replayCost : 0);
}
