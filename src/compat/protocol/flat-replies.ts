/** Converts replies to commands, look-ups and watch requests to the flat form. */
import { formatLogPosition, parseLogPosition, type EventBody } from '@metad/contract';
import { isObject } from '@metad/foundation';
import { flattenErrorDetails, type ErrorFields } from './flat-errors.js';
import {
  flattenEventData,
  flattenRecord,
  OWNERSHIP_GRANTS,
  type OwnershipTtlLookup,
} from './flat-records.js';

type Data = Readonly<Record<string, unknown>>;

/** Formats a position as release 0.1 did: one complete position for each partition. */
export const formatFlatPosition = (
  incarnation: string,
  indexes: Iterable<readonly [number, number]>,
): string =>
  Array.from(indexes, ([partition, index]) =>
    formatLogPosition(incarnation, partition, index),
  ).join();

/** Converts a position of several partitions to the flat form. Any other value is unchanged. */
export function flattenPosition(position: unknown): unknown {
  if (typeof position !== 'string' || !/^m1\.[^,]*,/.test(position)) return position;
  const { incarnation, indexes } = parseLogPosition(position);
  return formatFlatPosition(incarnation, indexes);
}

/**
 * Returns the flat form of a reply. A reply that is flat already is unchanged. The `items` of a
 * list are not converted here, because the query has produced them in the flat form.
 */
export function flattenReply(reply: Data, ttlOf: OwnershipTtlLookup): Data {
  if (isCommandReply(reply)) return flattenCommandReply(reply, ttlOf);
  const { item, position, lagMs } = reply;
  if (lagMs === undefined || position === undefined) return reply;
  return {
    ...reply,
    ...(isObject(item) && { item: flattenItem(item, ttlOf) }),
    position: flattenPosition(position),
  };
}

const isCommandReply = (reply: Data): boolean =>
  reply['outcome'] !== undefined && Array.isArray(reply['events']);

/** Converts the result of a look-up: a record, or the reply or error of an earlier command. */
function flattenItem(item: Data, ttlOf: OwnershipTtlLookup): unknown {
  if (isCommandReply(item)) return flattenCommandReply(item, ttlOf);
  if (!isObject(item['error'])) return flattenRecord(item, ttlOf);
  const error = item['error'] as unknown as ErrorFields;
  const details = flattenErrorDetails(error, { name: null, wasAdapted: false }, ttlOf);
  return { error: { ...error, details } };
}

function flattenCommandReply(reply: Data, currentTtlOf: OwnershipTtlLookup): Data {
  const events = reply['events'] as readonly EventBody[];
  const changes = reply['changes'] as readonly Data[] | undefined;
  const reads = reply['reads'] as readonly unknown[] | undefined;
  // The state machine does not hold the result of a dry run, and may have moved on since a command.
  // An ownership that the command has granted therefore takes its time to live from the event.
  const ttlOf: OwnershipTtlLookup = (resource) => {
    const { tenantId, resourceId } = resource.data;
    const grant = events.findLast(
      ({ type, data }) =>
        OWNERSHIP_GRANTS.includes(type) &&
        data['tenantId'] === tenantId &&
        data['resourceId'] === resourceId,
    );
    return grant ? (grant.data['ttlMs'] as number | undefined) : currentTtlOf(resource);
  };
  return {
    ...reply,
    events: events.map(({ type, data }) => ({ type, data: flattenEventData(type, data) })),
    record: flattenRecord(reply['record'], ttlOf),
    position: flattenPosition(reply['position']),
    ...(reads && { reads: reads.map((record) => flattenRecord(record, ttlOf)) }),
    ...(changes && {
      changes: changes.map((change) => ({
        ...change,
        before: flattenRecord(change['before'], currentTtlOf),
        after: flattenRecord(change['after'], ttlOf),
      })),
    }),
  };
}
