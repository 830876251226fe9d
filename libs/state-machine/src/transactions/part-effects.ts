// Captures what a part's steps did, and repeats it at the commit without running any rule.
// Every replica stores and installs the effects of every part. Objects are therefore built field by field: rest patterns,
// and spreads that add fields, are many times slower in V8.
import {
  LEASE_PROLONGED_EVENT_TYPE,
  type Lease,
  type RecordChange,
  type StoredRecord,
} from '@metad/eventsourcing';
import { leaseFrom, type AppliedEntryTime } from '../next-record.js';
import type { AcceptedCommandOutcome } from '../outcome.js';
import type { RecordStore } from '../records/record-store.js';
import type { RecordWithValue } from '../records/stored-record.js';
import type { EntryExecution } from '../state/entry-execution.js';
import { withOriginOf } from '../state/origins.js';
import type { ClaimChange } from '../unique-values/claims.js';
import type { OpenPart } from './transactions-view.js';

type Mutable<Fields> = { -readonly [Name in keyof Fields]: Fields[Name] };
type RecordMetadata = Omit<StoredRecord, 'value'>;

/** A change without `before`, which the lock keeps in the store. */
interface PreparedChange extends Omit<RecordChange, 'before' | 'after'> {
  /** `value` is omitted if it is the event's data. */
  readonly after: RecordWithValue<StoredRecord['value'] | undefined> | null;
}

export interface PartEffects {
  readonly changes: readonly PreparedChange[];
  /** The final state of the records whose last write renewed a lease. */
  readonly renewed: readonly StoredRecord[];
  readonly outcome: Omit<AcceptedCommandOutcome, 'events'> & { readonly events?: undefined };
  readonly claims: readonly ClaimChange[];
  readonly recordBytes: number;
}

/** Identifies a record within a namespace. */
export const recordName = ({ kind, key }: Pick<StoredRecord, 'kind' | 'key'>): string =>
  `${kind}/${key}`;

export const captureEffects = (
  { changes, steps, recordBytes }: EntryExecution,
  outcome: AcceptedCommandOutcome,
  claims: readonly ClaimChange[],
): PartEffects => ({
  changes: changes.map(toPreparedChange),
  renewed: renewedRecords(steps),
  outcome: { ...outcome, events: undefined },
  claims,
  recordBytes,
});

function toPreparedChange(change: RecordChange): PreparedChange {
  const { type, kind, namespace, key, version, data } = change;
  const after = change.after?.value === data ? withValue(change.after, undefined) : change.after;
  return withOriginOf(change, { type, kind, namespace, key, version, data, after });
}

function withValue<Value>(record: RecordMetadata, value: Value): RecordWithValue<Value> {
  const { kind, namespace, key, version, ownership, lease, createdAt, updatedAt, index } = record;
  return { kind, namespace, key, version, value, ownership, lease, createdAt, updatedAt, index };
}

/** Returns the record after a change, with the times of the `prepare`. */
export const recordAfter = ({ after, data }: PreparedChange): StoredRecord | null =>
  after && withValue(after, after.value ?? data);

function renewedRecords(undoLog: EntryExecution['steps']): StoredRecord[] {
  const renewed = new Map<string, StoredRecord>();
  for (let at = 0; at < undoLog.length; at += 2) {
    const [before, after] = [undoLog[at], undoLog[at + 1]];
    if (!before) continue;
    if (after?.version === before.version) renewed.set(recordName(before), after);
    else renewed.delete(recordName(before));
  }
  return [...renewed.values()];
}

export function preparedOutcome({
  outcome,
  changes,
}: PartEffects): Mutable<AcceptedCommandOutcome> {
  const { accepted, changed, version, fence, index, time, record, reads, positions } = outcome;
  const events = changes.map(({ type, data }) => ({ type, data }));
  const result: Mutable<AcceptedCommandOutcome> = {
    accepted,
    changed,
    version,
    fence,
    index,
    time,
    events,
    record,
  };
  if (reads !== undefined) result.reads = reads;
  if (positions !== undefined) result.positions = positions;
  return result;
}

export interface InstalledEffects {
  readonly changes: readonly RecordChange[];
  readonly prolonged: readonly RecordChange[];
  readonly outcome: AcceptedCommandOutcome;
}

/**
 * Writes a part's records. Their metadata and new leases get the index and time of the commit. Their
 * data stays as the rules computed it, including times such as `deletingAt`.
 */
export function installEffects(
  store: RecordStore,
  part: OpenPart,
  effects: PartEffects,
  commit: AppliedEntryTime,
): InstalledEffects {
  const committed = createCommitStamper(store, part, effects, commit);
  const changes = effects.changes.map((change): RecordChange => {
    const { type, kind, namespace, key, version, data } = change;
    const before = store.get(kind, namespace, key);
    const prepared = recordAfter(change);
    const after = prepared && committed(prepared);
    store.replace(before, after);
    return withOriginOf(change, { type, kind, namespace, key, version, data, before, after });
  });
  const prolonged = effects.renewed.map(committed).map((after): RecordChange => {
    const { kind, namespace, key, version } = after;
    const before = store.get(kind, namespace, key) as StoredRecord;
    store.renew(before, after);
    const type = LEASE_PROLONGED_EVENT_TYPE;
    return { type, kind, namespace, key, version, data: {}, before, after };
  });
  const outcome = preparedOutcome(effects);
  outcome.index = commit.context.index;
  outcome.time = commit.context.now;
  outcome.record &&= committed(outcome.record);
  outcome.reads &&= outcome.reads.map((read) => read && committed(read));
  return { changes, prolonged, outcome };
}

/** Returns a function that moves what a part wrote into a record's metadata to the commit's time. */
function createCommitStamper(
  store: RecordStore,
  part: OpenPart,
  { changes, renewed }: PartEffects,
  commit: AppliedEntryTime,
): (record: StoredRecord) => StoredRecord {
  const { index, now } = commit.context;
  /** For each written record, the version above which it is one that the part has created. */
  const createdAbove = new Map<string, number>();
  for (const write of [...changes, ...renewed]) {
    const exists = store.sizeOf(write.kind, write.namespace, write.key) > 0;
    const known = createdAbove.get(recordName(write)) ?? (exists ? Infinity : 0);
    const isRemoval = 'after' in write && write.after === null;
    createdAbove.set(recordName(write), isRemoval ? Math.min(known, write.version) : known);
  }
  const restarted = (lease: Lease | null): Lease | null =>
    lease !== null && lease.end === part.age + lease.ttlMs ? leaseFrom(commit, lease.ttlMs) : lease;
  return (record) => {
    const version = createdAbove.get(recordName(record));
    if (version === undefined) return record;
    const { kind, namespace, key, value, lease, ownership } = record;
    const isChanged = record.index === part.index;
    return {
      kind,
      namespace,
      key,
      version: record.version,
      value,
      ownership: ownership && { ...ownership, lease: restarted(ownership.lease) },
      lease: restarted(lease),
      createdAt: record.version > version ? now : record.createdAt,
      updatedAt: isChanged ? now : record.updatedAt,
      index: isChanged ? index : record.index,
    };
  };
}
