import {
  formatMultiPartitionPosition,
  invalidFieldError,
  MetadError,
  INVALID_NAME_MESSAGE,
  NAME_PATTERN,
  parseLogPosition,
  parseWithSchema,
  type ClusterLogPosition,
  type RegisteringModel,
} from '@metad/contract';
import { modelIdentitySchema } from '@metad/contract/requests';
import { parseWatchReader, type Reader } from '@metad/state-machine';
import type { PartitionId } from '@metad/foundation';
import { z } from 'zod';
import {
  parseWatchConsistency,
  parseWatchFilterOptions,
  type WatchConsistency,
  type WatchFilter,
  type WatchFilterOptions,
} from '@metad/kinds/queries';

/** Where a watch starts: now, with the current records, with those at the base, or after a position. */
export type WatchStartPosition = 'now' | 'snapshot' | 'base' | ClusterLogPosition;

export interface OpenWatch {
  readonly watchId: string;
  readonly filter: WatchFilter;
  readonly from: WatchStartPosition;
  readonly orSnapshot: boolean;
  readonly consistency: WatchConsistency;
  readonly inbox: string;
  readonly heartbeat: boolean;
  readonly snapshotBatches: boolean;
  readonly changeBatches: boolean;
  readonly watchDefaults: boolean;
  readonly reader: Reader | null;
  readonly model?: RegisteringModel | undefined;
}

/** Decides on which subjects a client may receive the messages of a watch. */
export interface InboxPolicy {
  isClientInbox(subject: string, namespace: string): boolean;
  describeAllowed(namespace: string): string;
}

interface CloseWatch {
  readonly close: string;
  readonly inbox?: string | undefined;
}

const name = z.string().regex(NAME_PATTERN, INVALID_NAME_MESSAGE);
const openSchema = z.strictObject({
  watchId: name,
  filter: z.unknown().optional(),
  kinds: z.unknown().optional(),
  erasures: z.unknown().optional(),
  without: z.unknown().optional(),
  from: z.string().min(1).default('now'),
  orSnapshot: z.boolean().default(false),
  consistency: z.unknown().optional(),
  inbox: z.string(),
  heartbeat: z.boolean().default(false),
  snapshotBatches: z.boolean().default(false),
  changeBatches: z.boolean().default(false),
  watchDefaults: z.boolean().default(false),
  reader: z.unknown().optional(),
  model: modelIdentitySchema.extend({ home: name.optional() }).optional(),
  // The transport passes a request with this field only to the node that it names.
  node: name.optional(),
});
const closeSchema = z.strictObject({ close: name, inbox: z.string().optional() });

/** Parses a request to close a watch. Returns null for any other request. */
export function parseCloseWatchRequest(
  value: Readonly<Record<string, unknown>>,
): CloseWatch | null {
  return value['close'] === undefined ? null : parseWithSchema(closeSchema, value);
}

/**
 * Parses a request to open a watch. Throws INVALID_ARGUMENT with all validation errors, or
 * INCARNATION_CHANGED if the position is from another incarnation of the cluster.
 */
export function parseOpenWatchRequest(
  namespace: string,
  value: Readonly<Record<string, unknown>>,
  incarnation: string,
  inboxes: InboxPolicy,
  parseFilter: (filter: unknown, options: WatchFilterOptions) => WatchFilter,
): OpenWatch {
  const { inbox, filter, kinds, erasures, without, from, consistency, ...rest } = parseWithSchema(
    openSchema,
    value,
  );
  if (!inboxes.isClientInbox(inbox, namespace)) {
    throw invalidFieldError('inbox', `must be an inbox (${inboxes.describeAllowed(namespace)})`);
  }
  // The subject of one kind forbids `kinds`, so a reader of that kind cannot register a model.
  if (rest.model !== undefined && !(Array.isArray(kinds) && kinds.length === 0))
    throw invalidFieldError('model', 'requires an empty list in kinds');
  const parsed = parseFilter(filter, parseWatchFilterOptions({ kinds, erasures, without }));
  return {
    ...rest,
    inbox,
    reader: parseWatchReader(value, parsed),
    filter: parsed,
    from: from === 'base' ? from : parseWatchStart(from, incarnation),
    consistency: parseWatchConsistency(consistency),
  };
}

/**
 * Parses the `from` field of a watch, except `base`, which only NATS offers. Throws INVALID_ARGUMENT
 * or INCARNATION_CHANGED.
 */
export function parseWatchStart(text: string, incarnation: string): WatchStartPosition {
  if (text === 'now' || text === 'snapshot') return text;
  const position = parseLogPosition(text, 'from');
  if (position.incarnation === incarnation) return position;
  const beginnings = Array.from(position.indexes.keys(), (partition) => [partition, 0] as const);
  const available = formatMultiPartitionPosition(incarnation, beginnings);
  throw new MetadError(
    'INCARNATION_CHANGED',
    'the position belongs to a different incarnation of the cluster; start again from a snapshot',
    { incarnation, available },
  );
}

/**
 * Returns the log index after which a watch starts in a partition, or null to start at the current
 * end of the log. See `validateStartPosition`.
 */
export function watchStartIndex(partition: PartitionId, from: WatchStartPosition): number | null {
  return typeof from === 'string' ? null : (from.indexes.get(partition) ?? null);
}
