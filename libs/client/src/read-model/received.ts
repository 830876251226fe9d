/** Keeps a feed's record of what its tables have received, from which a restore's losses are judged. */
import { parseLogPosition } from '@metad/contract';
import type { BatchMessage } from '../cqrs/batch-handler.js';
import { positionOf, type FeedRow, type Received } from './model-state.js';
import { indexOf, partitionOf } from './positions.js';

const indexesOf = (position: string | null): Record<string, number> =>
  position === null ? {} : Object.fromEntries(parseLogPosition(position).indexes);

/** If release 0.9 has stored the checkpoint, any entry up to it may have had an event or an erasure. */
export function receivedBy(row: FeedRow): Received {
  const { received, checkpoint } = row;
  if (received?.checkpoint === checkpoint) return received;
  const indexes = indexesOf(positionOf(row));
  return { checkpoint, indexes, times: received?.times ?? {}, hasErasures: true };
}

/** Returns the row with another checkpoint. Its batch must be recorded first. */
export const withCheckpoint = (row: FeedRow, checkpoint: string): FeedRow => ({
  ...row,
  checkpoint,
  received: { ...receivedBy(row), checkpoint },
});

/** Returns the record after a batch that has no `restart`. */
export function addReceived(row: FeedRow, messages: readonly BatchMessage[]): Received {
  const before = receivedBy(row);
  let [indexes, times, { hasErasures }] = [{ ...before.indexes }, { ...before.times }, before];
  for (const message of messages) {
    if (message.event === 'change' || message.event === 'erasure') {
      const partition = partitionOf(message.position);
      indexes[partition] = indexOf(message.position);
      times[partition] = message.time;
      hasErasures ||= message.event === 'erasure';
    } else if (message.event === 'snapshot-end') {
      const { position, horizons = [] } = message;
      indexes = indexesOf(position);
      times = Object.fromEntries(horizons.map((one) => [partitionOf(one.position), one.time]));
      hasErasures = false;
    }
  }
  return { checkpoint: before.checkpoint, indexes, times, hasErasures };
}
