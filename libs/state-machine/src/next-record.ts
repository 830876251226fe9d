import type { CumulativeLeaderTimeMs, LogTime } from '@metad/foundation';
import type {
  DecideContext,
  DomainEvent,
  Lease,
  RecordOwnerLease,
  StoredRecord,
  JsonRecordData,
} from '@metad/eventsourcing';
import type { KindDefinition } from '@metad/kinds/rules';

/** Identifies a record by its kind, namespace and key. */
export interface RecordAddress {
  readonly kind: KindDefinition;
  readonly namespace: string;
  readonly key: string;
}

/**
 * The moment at which a log entry is applied: the entry's index, its wall-clock timestamp, and the
 * partition's elapsed-time clock (`age`), which leases use.
 */
export interface AppliedEntryTime {
  readonly context: Pick<DecideContext, 'now' | 'index'>;
  readonly age: CumulativeLeaderTimeMs;
  /** See `EntryExecution.keepsValues`. */
  readonly keepsValues?: boolean;
}

/** Returns a lease of `ttlMs` that starts now, or null if there is no TTL. */
export function leaseFrom({ context, age }: AppliedEntryTime, ttlMs: number | null): Lease | null {
  if (ttlMs === null) return null;
  const endsAt = (context.now + ttlMs) as LogTime;
  return { ttlMs, end: (age + ttlMs) as CumulativeLeaderTimeMs, endsAt, shownEnd: endsAt };
}

/**
 * Returns a renewed lease, which restarts now with its full TTL. The SQL tables show a separate
 * copy of the expiry time (`shownEnd`). To save database writes, that copy is updated only when it
 * is at least half a TTL behind the real expiry time.
 */
export function renewedLease({ ttlMs, shownEnd }: Lease, moment: AppliedEntryTime): Lease {
  const lease = leaseFrom(moment, ttlMs) as Lease;
  const gained = lease.endsAt - shownEnd;
  return gained >= 0 && gained * 2 < ttlMs ? { ...lease, shownEnd } : lease;
}

/**
 * Returns the record that results from applying `event` according to the kind's declaration, or
 * null if the event removes the record.
 */
export function recordAfterEvent(
  { kind, namespace, key }: RecordAddress,
  before: StoredRecord | null,
  event: DomainEvent,
  version: number,
  moment: AppliedEntryTime,
): StoredRecord | null {
  const value = valueAfter(kind, before, event);
  if (value === null) return null;
  const { now, index } = moment.context;
  const startsLease =
    before === null ||
    (kind.declaration.events[event.type] === 'put' && moment.keepsValues !== true);
  return {
    kind: kind.kind,
    namespace,
    key,
    version,
    value,
    ownership: ownershipAfter(kind, before, event, version, moment),
    lease: startsLease ? leaseFrom(moment, ttlOf(kind, value)) : before.lease,
    createdAt: before === null ? now : before.createdAt,
    updatedAt: now,
    index,
  };
}

function valueAfter(
  kind: KindDefinition,
  before: StoredRecord | null,
  event: DomainEvent,
): JsonRecordData | null {
  const value = before === null ? null : before.value;
  switch (kind.declaration.events[event.type]) {
    case 'put':
      return event.data;
    case 'delete':
    case 'expire':
      return null;
    case 'claim':
      return value ?? kind.valueOnFirstClaim?.(event.data) ?? null;
    case 'rule':
      return kind.evolve(value, event);
    default:
      return value;
  }
}

/**
 * Returns a record's owner, fencing token and ownership lease after an event. When the owner
 * changes, the record's new version becomes the fencing token, so a later owner always has a higher
 * token.
 */
function ownershipAfter(
  { declaration }: KindDefinition,
  before: StoredRecord | null,
  { type, data }: DomainEvent,
  version: number,
  moment: AppliedEntryTime,
): RecordOwnerLease | null {
  const ownership = before === null ? null : before.ownership;
  switch (declaration.events[type]) {
    case 'claim':
      return { owner: data['owner'] as string, fence: version, lease: leaseOf(data, moment) };
    case 'transfer':
      return { owner: data['to'] as string, fence: version, lease: leaseOf(data, moment) };
    case 'renew':
      return ownership && { ...ownership, lease: leaseOf(data, moment) };
    case 'release':
    case 'lapse':
      return null;
    default:
      return ownership;
  }
}

const leaseOf = (data: JsonRecordData, moment: AppliedEntryTime): Lease | null =>
  leaseFrom(moment, (data['ttlMs'] as number | undefined) ?? null);

const ttlOf = ({ declaration }: KindDefinition, value: JsonRecordData): number | null =>
  declaration.ttl === undefined ? null : ((value['ttlMs'] as number | undefined) ?? null);
