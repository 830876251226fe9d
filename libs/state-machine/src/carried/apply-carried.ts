import { LEVEL_OF, type CommandRequest } from '@metad/contract';
import {
  LEASE_PROLONGED_EVENT_TYPE,
  recordHash,
  type AppliedEntry,
  type Lease,
  type RecordChange,
  type StoredRecord,
} from '@metad/eventsourcing';
import {
  invariant,
  parseJson,
  type CumulativeLeaderTimeMs,
  type LogIndex,
  type LogTime,
  type Term,
} from '@metad/foundation';
import { createDeduplicationEntry } from '../deduplication/repeated-command.js';
import type { LogClock } from '../log-clock.js';
import { raisePartitionFeatureLevel } from '../machine-settings.js';
import type { CommandOutcome } from '../outcome.js';
import type { UserPartitionState } from '../state/machine-state.js';
import {
  type CarriedChange,
  type CarriedCommand,
  type CarriedEntry,
  type CarriedLease,
  type CarriedRecord,
  type CarriedRenewal,
  type CarriedSnapshot,
} from './carried-entry.js';

/**
 * Applies a `carried` entry. No rule, constraint or size limit is checked, because the first
 * release has already accepted every change.
 */
export function applyCarriedEntry(
  state: UserPartitionState,
  body: string,
): Omit<AppliedEntry, 'partition' | 'index' | 'term' | 'time'> {
  invariant(state.level >= LEVEL_OF.carriedEntries, 'a carried entry requires feature level 3');
  const entry = parseJson(body) as Omit<CarriedEntry, 'time'>;
  const { commandId, command, actor, reason, rejected, renewals = [] } = entry;
  // A fence of release 0.1 is a log index, and a new fence is a version. The version counter
  // must therefore reach the index, so that later owners get higher fences.
  state.version = Math.max(state.version, state.index);
  const changes = entry.changes.map((change) => applyChange(state, change));
  const prolonged = renewals.map((renewal) => applyRenewal(state, renewal));
  for (const executed of entry.commands) rememberCommand(state, executed);
  return { commandId, command, actor, provedBy: null, reason, changes, prolonged, rejected };
}

/** Fills the state of an empty partition from a snapshot of release 0.1. */
export async function loadCarriedSnapshot(
  state: UserPartitionState,
  { index, term, time, records, commands = [], horizon = 0 }: CarriedSnapshot,
): Promise<void> {
  raisePartitionFeatureLevel(state, LEVEL_OF.carriedEntries);
  state.index = index as LogIndex;
  state.term = term as Term;
  state.version = index;
  state.clock.carry(state.term, time as LogTime);
  state.latestTime = time;
  for await (const carried of records) {
    const before = state.records.get(carried.kind, carried.namespace, carried.key);
    invariant(before === null, 'a carried snapshot must contain each record once');
    state.records.replace(null, toStoredRecord(carried, state.clock));
    state.version = Math.max(state.version, carried.version);
  }
  if (horizon > 0) state.remembered.forgotten.addWithoutNamespace(Infinity, horizon);
  for (const { commandId, high, low, outcome } of commands) {
    const brief = { ...outcome, events: [], record: null } as unknown as CommandOutcome;
    const age = (state.clock.age + outcome.time - time) as CumulativeLeaderTimeMs;
    state.remembered.addWithoutNamespace({ commandId, high, low, bytes: 0, outcome: brief }, age);
  }
}

function applyChange(state: UserPartitionState, change: CarriedChange): RecordChange {
  const { type, kind, namespace, key, data } = change;
  const before = state.records.get(kind, namespace, key);
  const after = change.after && toStoredRecord(change.after, state.clock);
  invariant(before !== null || after !== null, 'a carried removal must name an existing record');
  const version = after?.version ?? (before as StoredRecord).version + 1;
  state.records.replace(before, after);
  state.version = Math.max(state.version, version);
  return { type, kind, namespace, key, version, data, before, after };
}

function applyRenewal(
  { records, clock }: UserPartitionState,
  { kind, namespace, key, endsAt }: CarriedRenewal,
): RecordChange {
  const before = records.get(kind, namespace, key);
  const running = before?.lease ?? before?.ownership?.lease ?? null;
  invariant(before !== null && running !== null, 'a carried renewal must name an existing lease');
  const lease = toLease({ ttlMs: running.ttlMs, endsAt }, clock);
  const { ownership, version } = before;
  const after =
    before.lease === null && ownership !== null
      ? { ...before, ownership: { ...ownership, lease } }
      : { ...before, lease };
  records.renew(before, after);
  const type = LEASE_PROLONGED_EVENT_TYPE;
  return { type, kind, namespace, key, version, data: {}, before, after };
}

function rememberCommand(
  { remembered, clock, index }: UserPartitionState,
  { namespace, command, commandId, data, expect, outcome }: CarriedCommand,
): void {
  const record = outcome.record && toStoredRecord(outcome.record, clock);
  const request = { commandId, data, expect } as CommandRequest;
  const entry = createDeduplicationEntry(
    { namespace, command, request },
    { ...outcome, index, time: clock.time, record },
    { recordBytes: record === null ? 0 : recordHash(record).bytes },
  );
  // All carried commands share one queue, so that a full table evicts them in the same order as the
  // first release did.
  remembered.add(entry, namespace, clock.age, false);
}

function toStoredRecord(record: CarriedRecord, clock: LogClock): StoredRecord {
  const { kind, namespace, key, version, value, ownership } = record;
  return {
    kind,
    namespace,
    key,
    version,
    value,
    ownership: ownership && {
      owner: ownership.owner,
      fence: ownership.fence,
      lease: toLease(ownership.lease, clock),
    },
    lease: toLease(record.lease, clock),
    createdAt: record.createdAt as LogTime,
    updatedAt: record.updatedAt as LogTime,
    index: record.index as LogIndex,
  };
}

/** Converts the end of a lease from log time to the partition's age, which is never negative. */
function toLease(lease: CarriedLease | null, { age, time }: LogClock): Lease | null {
  if (lease === null) return null;
  const endsAt = lease.endsAt as LogTime;
  const end = Math.max(0, age + endsAt - time) as CumulativeLeaderTimeMs;
  return { ttlMs: lease.ttlMs, end, endsAt, shownEnd: endsAt };
}
