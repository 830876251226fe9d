import type { Clock } from '@metad/foundation';
import type { BucketStream, StreamState } from './bucket-ports.js';

/**
 * Creates a stream if it is missing, and lets an empty one continue at the current time in
 * microseconds, or after `knownSequence` if that is higher. Returns the resulting state.
 *
 * A stock watcher resumes after its last revision. If a recreated stream started at 1, every running
 * watcher would silently skip its entries.
 */
export async function prepareStream(
  stream: BucketStream,
  replicas: number,
  clock: Clock,
  knownSequence = 0,
): Promise<StreamState> {
  // The clock is read first. If this process then freezes while another writer fills the stream, the
  // late call of `startAt` names a sequence below that writer's entries, and removes none of them.
  const start = Math.max(Math.floor(clock.now()) * 1_000, knownSequence + 1);
  const state = (await stream.inspect()) ?? (await stream.create(replicas));
  if (state.messages > 0 || start <= state.lastSequence + 1) return state;
  await stream.startAt(start);
  return { ...state, lastSequence: start - 1 };
}
