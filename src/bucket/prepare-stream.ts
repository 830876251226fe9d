/**
 * Chooses the revision at which an empty stream continues.
 *
 * A stock watcher resumes after its last revision. If a recreated stream started at 1, every running
 * watcher would silently skip its entries, so the sequence must jump. But a replicated mirror writes
 * a log entry for each skipped sequence, so the jump must be as short as possible.
 */
import type { Clock } from '@metad/foundation';
import { BucketError } from './bucket-error.js';
import type { BucketStream, StreamState } from './bucket-ports.js';

/** A writer reserves this many revisions in the bucket's status before it uses them. */
export const RESERVED_REVISIONS = 10_000;
/** No mirror is made to step through more sequences than this. */
const mirrorJumpMax = 1_000_000;

/** What is known about the revisions that watchers may have received under a stream's name. */
export interface KnownRevisions {
  /** The highest revision that is known to have been used, or 0 if none is known. */
  readonly used: number;
  /** No writer has gone beyond this revision. */
  readonly reserved?: number | undefined;
  /** True if the cluster has no declaration under which it could have written the stream. */
  readonly isUndeclared?: boolean;
}

/** Creates a stream if it is missing, and moves an empty one past its earlier revisions. */
export async function prepareStream(
  stream: BucketStream,
  replicas: number,
  clock: Clock,
  known: KnownRevisions,
): Promise<StreamState> {
  // The clock is read first. If this process then freezes while another writer fills the stream, the
  // late call of `startAt` names a sequence below that writer's entries, and removes none of them.
  const microseconds = Math.floor(clock.now()) * 1_000;
  const existing = await stream.inspect();
  const state = existing ?? (await stream.create(replicas));
  if (state.messages > 0 || state.lastSequence >= Math.max(known.used, 1)) return state;

  const bound = upperBoundOf(known);
  // The mirrors of a lost stream are already near the bound.
  const mirrors = existing === null && bound !== null ? [] : await stream.findSteppingMirrors();
  // An existing stream can also have mirrors in other domains, which JetStream does not list.
  const startsLow = known.isUndeclared && (existing !== null || mirrors.length > 0);
  // No stream takes a write per microsecond, so the time exceeds every unknown revision.
  const lastSequence = bound ?? (startsLow ? RESERVED_REVISIONS : microseconds);
  const behind = mirrors.find((mirror) => lastSequence - mirror.lastSequence > mirrorJumpMax);
  if (behind !== undefined) {
    const message = `running watchers need a jump of the revisions that could overload the mirror ${behind.name}; delete that mirror, and create it again when the bucket is live, but only on nats-server 2.10.27 or later`;
    throw new BucketError('error', message);
  }
  await stream.startAt(lastSequence + 1);
  return { ...state, lastSequence };
}

function upperBoundOf({ used, reserved }: KnownRevisions): number | null {
  if (reserved !== undefined && reserved >= used) return reserved;
  return used > 0 ? used + RESERVED_REVISIONS : null;
}
