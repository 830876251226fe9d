/**
 * Chooses the revision at which a stream continues.
 *
 * A stock watcher resumes after its last revision. If a recreated stream started at 1, every running
 * watcher would silently skip its entries, so the sequence must jump. But a jump removes the entries
 * of the stream, and a replicated mirror writes a log entry for each skipped sequence, so jumps must
 * be as rare and as short as possible.
 *
 * - A purged stream continues after its last revision.
 * - The replacement of a lost stream continues after the reservation, if its status or writer remains.
 * - A stream that an operator created before the bucket's first declaration continues after its last
 *   revision, or else after `RESERVED_REVISIONS`. One that shows such a short jump continues as it is.
 * - Any other stream continues after the time in microseconds. Under a mirror, a used stream keeps its
 *   revisions instead, and a new one makes the short jump. JetStream lists only the mirrors in the
 *   same account and domain of clustered brokers.
 *
 * Only the readers that follow `epoch` recover if a jump is omitted for a mirror, or if nothing shows
 * the loss. Nothing does if a bucket and its status both return to an old copy while the writer
 * changes, or if both are created again for a cluster that has never declared the bucket.
 */
import type { Clock } from '@metad/foundation';
import { BucketError } from './bucket-error.js';
import type { BucketStream, StreamState } from './bucket-ports.js';

/** A writer reserves this many revisions in the bucket's status before it uses them. */
export const RESERVED_REVISIONS = 10_000;
/** If a stream with keys has lost at most this many sequences, they are rewritten instead of a jump. */
export const regainedSequencesMax = 100_000;
/** No mirror is made to step through more sequences than this. */
const mirrorJumpMax = 1_000_000;
/** Only a jump to the time in microseconds takes a stream beyond this sequence. */
const TIME_SEQUENCES_START = 1e15;

/** What is known about the revisions that watchers may have received under a stream's name. */
export interface KnownRevisions {
  /** The highest revision that is known to have been used, or 0 if none is known. */
  readonly used: number;
  /** No writer has gone beyond this revision. */
  readonly reserved?: number | undefined;
  /** True if the cluster has no declaration under which it could have written the stream. */
  readonly isUndeclared?: boolean;
  /** True if the cluster has never had such a declaration. */
  readonly isFirstUse?: boolean;
}

export interface PreparedStream extends StreamState {
  /** The last sequence after a jump that the stream needs but has not made, because it has entries. */
  readonly dueSequence: number | null;
}

/** Creates a stream if it is missing, and moves an empty one past its earlier revisions. */
export async function prepareStream(
  stream: BucketStream,
  replicas: number,
  clock: Clock,
  known: KnownRevisions,
): Promise<PreparedStream> {
  // The clock is read first. If this process then freezes while another writer fills the stream, the
  // late call of `startAt` names a sequence below that writer's entries, and removes none of them.
  const microseconds = Math.floor(clock.now()) * 1_000;
  const existing = await stream.inspect();
  const state = existing ?? (await stream.create(replicas));
  const unchanged = { ...state, dueSequence: null };
  if (!needsJump(state, known)) return unchanged;

  const bound = upperBoundOf(known);
  // The mirrors of a lost stream are already near the bound.
  const mirrors = existing === null && bound !== null ? [] : await stream.findSteppingMirrors();
  // An existing stream can also have mirrors in other domains, which JetStream does not list.
  const startsLow =
    (known.isFirstUse && existing !== null) ||
    (known.isUndeclared && mirrors.length > 0 && state.lastSequence === 0);
  // No stream takes a write per microsecond, so the time exceeds every unknown revision.
  const lastSequence = bound ?? (startsLow ? RESERVED_REVISIONS : microseconds);
  const behind = mirrors.find((mirror) => lastSequence - mirror.lastSequence > mirrorJumpMax);
  if (behind !== undefined) {
    // This may be the original stream, and otherwise its readers can recover by following `epoch`.
    if (state.messages > 0 || state.lastSequence >= Math.max(known.used, 1)) return unchanged;
    const message = `running watchers need a jump of the revisions that could overload the mirror ${behind.name}; delete that mirror, and create it again when the bucket is live, but only on nats-server 2.10.27 or later`;
    throw new BucketError('error', message);
  }
  if (state.messages > 0) return { ...state, dueSequence: lastSequence };
  await stream.startAt(lastSequence + 1);
  return { ...unchanged, lastSequence };
}

function needsJump(state: StreamState, known: KnownRevisions): boolean {
  const { firstSequence, lastSequence, messages } = state;
  if (lastSequence === 0) return true;
  if (upperBoundOf(known) !== null)
    return known.used - lastSequence > (messages > 0 ? regainedSequencesMax : 0);
  if (known.isFirstUse) return false;
  // Nothing is known. A stream that has made a short jump is taken for the original, because it may
  // have mirrors in other domains. After a long jump, it has none, and may be an old copy.
  if (messages === 0) return lastSequence < RESERVED_REVISIONS;
  return firstSequence <= RESERVED_REVISIONS || lastSequence > TIME_SEQUENCES_START;
}

function upperBoundOf({ used, reserved }: KnownRevisions): number | null {
  if (reserved !== undefined && reserved >= used) return reserved;
  return used > 0 ? used + RESERVED_REVISIONS : null;
}
