import { randomUUID } from 'node:crypto';
import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';

/*
 * A `CheckpointStore` holds one string per subscription, in one of these forms:
 *
 *     <position>                    The events up to the position are handled.
 *     <position> <replay end>       The same, while a rebuild replays events.
 *     loading:<id>                  An instance is delivering a snapshot, or was interrupted.
 *     rebuild:<id> [<replay end>]   A rebuild was requested.
 *
 * Every id is new, so writing one makes the compare-and-set of all other instances fail. Releases
 * before 0.4 know only the first form; they log an error and retry while they find another.
 */

export interface Checkpoint {
  readonly state: 'starting' | 'loading' | 'rebuilding' | 'following';
  readonly position: string | null;
  /** The position that the subscription had reached before the rebuild. */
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

export const createLoadingMarker = (): string => `loading:${randomUUID()}`;

export const createRebuildMarker = ({ position, replayEnd }: Checkpoint): string =>
  `rebuild:${randomUUID()} ${replayEnd ?? position ?? ''}`.trimEnd();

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
