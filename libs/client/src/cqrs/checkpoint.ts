import { randomUUID } from 'node:crypto';
import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';

/*
 * A `CheckpointStore` holds one string per subscription, in one of these forms:
 *
 *     <position>                    The events up to the position are handled.
 *     <position> <replay end>       The same, while events are replayed.
 *     loading:<id> [<replay end>]   An instance is delivering a snapshot, or was interrupted.
 *     rebuild:<id> [<replay end>]   A rebuild was requested.
 *
 * Every id is new, so writing one makes the compare-and-set of all other instances fail.
 *
 * The instances of a subscription coordinate only through this string, so they need no lock.
 */

export interface Checkpoint {
  readonly state: 'starting' | 'loading' | 'rebuilding' | 'following';
  readonly position: string | null;
  /** The furthest position that the subscription had reached. Events up to it are replays. */
  readonly replayEnd: string | null;
}

export function parseCheckpoint(text: string | null): Checkpoint {
  if (text === null) return { state: 'starting', position: null, replayEnd: null };
  const [first = '', replayEnd = null] = text.split(' ');
  if (first.startsWith('loading:')) return { state: 'loading', position: null, replayEnd };
  if (first.startsWith('rebuild:')) return { state: 'rebuilding', position: null, replayEnd };
  return { state: replayEnd === null ? 'following' : 'rebuilding', position: first, replayEnd };
}

export const formatCheckpoint = (position: string, replayEnd: string | null): string =>
  replayEnd !== null && (countEntriesBetween(position, replayEnd) ?? 0) > 0
    ? `${position} ${replayEnd}`
    : position;

export const createLoadingMarker = (replayEnd: string | null = null): string =>
  `loading:${randomUUID()} ${replayEnd ?? ''}`.trimEnd();

export const createRebuildMarker = (checkpoint: Checkpoint, known: string | null = null): string =>
  `rebuild:${randomUUID()} ${furthestPosition(checkpoint, known) ?? ''}`.trimEnd();

/**
 * Returns the highest index of each partition in a checkpoint and in `known`. During a replay, some
 * partitions can be past the replay end already. The checkpoint's incarnation takes precedence.
 */
export function furthestPosition(
  { position, replayEnd }: Checkpoint,
  known: string | null = null,
): string | null {
  const [first, ...others] = [position, replayEnd, known].flatMap((text) =>
    text === null ? [] : [parseLogPosition(text)],
  );
  if (first === undefined) return null;
  const highest = new Map(first.indexes);
  for (const { incarnation, indexes } of others) {
    if (incarnation !== first.incarnation) continue;
    for (const [partition, index] of indexes) {
      if (index > (highest.get(partition) ?? 0)) highest.set(partition, index);
    }
  }
  return formatMultiPartitionPosition(first.incarnation, highest);
}

/** Returns true if `position` is at or after `target` in every partition of `target`. */
export const hasReached = (position: string | null, target: string | null): boolean =>
  position !== null && target !== null && countEntriesBetween(position, target) === 0;

/** Counts the log entries after `from` up to `to`. Returns null across a restore of the cluster. */
export function countEntriesBetween(from: string, to: string): number | null {
  const [start, end] = [parseLogPosition(from), parseLogPosition(to)];
  if (start.incarnation !== end.incarnation) return null;
  let count = 0;
  for (const [partition, index] of end.indexes) {
    count += Math.max(0, index - (start.indexes.get(partition) ?? 0));
  }
  return count;
}

/** Returns the position before the first entry of each partition that `position` names. */
export function startOfLog(position: string): string {
  const { incarnation, indexes } = parseLogPosition(position);
  const start = new Map([...indexes.keys()].map((partition) => [partition, 0]));
  return formatMultiPartitionPosition(incarnation, start);
}
