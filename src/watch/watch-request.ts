import {
  formatPositions,
  invalidField,
  MetadError,
  NAME_RULE,
  NAME_TOKEN,
  parsePosition,
  readWith,
  type Position,
} from '@metad/contract';
import type { PartitionId } from '@metad/foundation';
import type { Inboxes } from '../transport/nats/inboxes.js';
import { z } from 'zod';
import type { KnownKinds } from '../consensus/known-kinds.js';
import { parseFilter, type WatchFilter } from '@metad/kinds/queries';

/** Where a watch starts: now, with a snapshot of the current records, or after a position. */
export type WatchStart = 'now' | 'snapshot' | Position;

interface OpenWatch {
  readonly watchId: string;
  readonly filter: WatchFilter;
  readonly from: WatchStart;
  readonly inbox: string;
}

const watchId = z.string().regex(NAME_TOKEN, NAME_RULE);
const openSchema = z.strictObject({
  watchId,
  filter: z.unknown().optional(),
  from: z.string().min(1).default('now'),
  inbox: z.string(),
});
const closeSchema = z.strictObject({ close: watchId });

/** Returns the ID of the watch that a request closes, or null if the request opens a watch. */
export function parseClose(value: Readonly<Record<string, unknown>>): string | null {
  if (value['close'] === undefined) return null;
  return readWith(closeSchema, value).close;
}

/**
 * Parses a request to open a watch. Throws INVALID_ARGUMENT with all validation errors, or
 * INCARNATION_CHANGED if the position is from another incarnation of the cluster.
 */
export function parseOpen(
  namespace: string,
  value: Readonly<Record<string, unknown>>,
  incarnation: string,
  inboxes: Inboxes,
  kinds: Pick<KnownKinds, 'now'>,
): OpenWatch {
  const { watchId, inbox, filter, from } = readWith(openSchema, value);
  if (!inboxes.isOfClient(inbox, namespace)) {
    throw invalidField('inbox', `must be an inbox (${inboxes.placesOf(namespace)})`);
  }
  return {
    watchId,
    inbox,
    filter: parseFilter(namespace, filter, kinds),
    from: parseStart(from, incarnation),
  };
}

/** Parses the `from` field of a watch. Throws INVALID_ARGUMENT or INCARNATION_CHANGED. */
export function parseStart(text: string, incarnation: string): WatchStart {
  if (text === 'now' || text === 'snapshot') return text;
  const position = parsePosition(text, 'from');
  if (position.incarnation === incarnation) return position;
  const beginnings = Array.from(position.indexes.keys(), (partition) => [partition, 0] as const);
  const available = formatPositions(incarnation, beginnings);
  throw new MetadError(
    'INCARNATION_CHANGED',
    'the position belongs to a different incarnation of the cluster; start again from a snapshot',
    { incarnation, available },
  );
}

/**
 * Returns the index after which a watch starts in a partition, or null to start now. A position
 * with several partitions lists all that existed for its watch, so an unlisted partition is newer
 * and is read from the beginning. The position of a single write says nothing about the other
 * partitions, so they start now.
 */
export function startIn(partition: PartitionId, from: WatchStart): number | null {
  if (typeof from === 'string') return null;
  const { indexes } = from;
  return indexes.get(partition) ?? (indexes.size > 1 ? 0 : null);
}
