/**
 * Measures the progress of a read model's job in one unit: a record of its snapshot or base, or a log entry.
 * The number of handled events is no measure, because an entry can have many of them or none, and nobody
 * knows how many the remaining entries have.
 */
import { countEntriesBetween } from '../cqrs/checkpoint.js';
import { positionOf, type FeedRow } from './model-state.js';
import type { ReadModelProgress } from './read-model-handle.js';

/** `end` is the end of the log, and `snapshotRecords` the size of a snapshot. Either is null if it is unknown. */
export function measureProgress(
  build: FeedRow,
  end: string | null,
  snapshotRecords: number | null,
): Omit<ReadModelProgress, 'job'> {
  const { handled, start } = build;
  const position = positionOf(build);
  if (position === null) {
    // The records were counted at another moment than the snapshot was taken.
    const total = snapshotRecords === null ? null : Math.max(snapshotRecords, handled);
    return { handled, lag: null, done: handled, total };
  }
  const lag = end === null ? null : countEntriesBetween(position, end);
  const entries = start === undefined ? null : countEntriesBetween(start.position, position);
  if (start === undefined || entries === null) return { handled, lag, done: handled, total: null };
  const done = start.records + entries;
  return { handled, lag, done, total: lag === null ? null : done + lag };
}
