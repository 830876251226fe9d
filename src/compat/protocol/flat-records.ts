/**
 * Converts records and events of the built-in kinds to the flat form of release 0.1. A flat
 * record keeps `data`, and repeats the fields of `data` beside it.
 */
import type { RecordBody } from '@metad/contract';
import { isObject } from '@metad/foundation';

type Data = Readonly<Record<string, unknown>>;

/** The kinds that release 0.1 had. Records of all other kinds have no flat form. */
export const FIRST_RELEASE_KINDS: ReadonlySet<unknown> = new Set([
  'tenant',
  'resource',
  'instance',
  'shard-map',
  'routing-table',
]);

/** Returns the time to live of a resource's ownership, or undefined if it is not known. */
export type OwnershipTtlLookup = (resource: RecordBody) => number | undefined;

/** Returns the id that release 0.1 showed for a record. A resource's id had no tenant. */
export const firstReleaseId = (kind: unknown, key: string): string =>
  kind === 'resource' ? key.slice(key.indexOf('/') + 1) : key;

/**
 * Returns true for a record of a built-in kind that is not flat yet. The `kind` of a flat resource
 * is its type, which can be any string, so a flat record is recognised by its repeated fields.
 */
export function isNestedRecord(record: unknown): record is RecordBody {
  if (!isObject(record) || !FIRST_RELEASE_KINDS.has(record['kind'])) return false;
  const { data, version } = record;
  return isObject(data) && version !== undefined && !Object.keys(data).some((key) => key in record);
}

/** Returns the flat form of a record. Any other value, including a flat record, is unchanged. */
export function flattenRecord(record: unknown, ttlOf: OwnershipTtlLookup): unknown {
  if (!isNestedRecord(record)) return record;
  const { kind, data, ownedUntil } = record;
  if (kind !== 'resource') return { ...record, ...data };
  const { type = kind, ...fields } = data;
  const ttlMs = ownedUntil === undefined ? undefined : ttlOf(record);
  return {
    ...record,
    ...fields,
    kind: type,
    id: fields['resourceId'],
    ...(ownedUntil !== undefined && { expiresAt: ownedUntil }),
    ...(ttlMs !== undefined && { ttlMs }),
  };
}

/** Returns an event's data with a resource's type under both `type` and `kind`. */
export function flattenEventData(eventType: unknown, data: Data): Data {
  if (eventType !== 'ResourceAssigned' || data['type'] === undefined) return data;
  return { ...data, kind: data['type'] };
}

/** The events that set the time to live of a resource's ownership. */
export const OWNERSHIP_GRANTS: readonly unknown[] = [
  'OwnershipClaimed',
  'OwnershipRenewed',
  'OwnershipTransferred',
];
