/** Compares the positions of a read model's feeds. `cqrs/checkpoint.ts` has the functions for checkpoints. */
import { formatMultiPartitionPosition, parseLogPosition } from '@metad/contract';
import { furthestPosition, parseCheckpoint } from '../cqrs/checkpoint.js';

export const incarnationOf = (position: string): string => parseLogPosition(position).incarnation;

export const isSameIncarnation = (a: string, b: string): boolean =>
  incarnationOf(a) === incarnationOf(b);

/** Returns the higher index of each partition. Ignores `other` if it is of another incarnation. */
export const furthestOf = (position: string, other: string | null): string =>
  furthestPosition(parseCheckpoint(position), other) ?? position;

/** Returns `position` without the entries after `limit`. */
export function clampPosition(position: string, limit: string): string {
  const { incarnation, indexes } = parseLogPosition(position);
  const ends = parseLogPosition(limit);
  if (ends.incarnation !== incarnation) return position;
  return formatMultiPartitionPosition(
    incarnation,
    Array.from(indexes, ([partition, index]) => [
      partition,
      Math.min(index, ends.indexes.get(partition) ?? index),
    ]),
  );
}

/** Returns the partition of an entry's position. It runs for every event, so it validates nothing. */
export function partitionOf(position: string): string {
  const end = position.lastIndexOf('.');
  return position.slice(position.lastIndexOf('.', end - 1) + 1, end);
}

/** Returns the index of an entry's position, likewise without validation. */
export const indexOf = (position: string): number =>
  Number(position.slice(position.lastIndexOf('.') + 1));
