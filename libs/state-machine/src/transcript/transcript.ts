/**
 * A restore that changes the layout begins each new log with a transcript: the retained changes of the
 * partition's records, as if the cluster had always had the new layout. No rule is checked, because
 * the former partitions have accepted every change.
 *
 * The partition has its final kinds from the start. Past records can belong to removed kinds or
 * break later rules, so the record store derives no index until the last entries of the transcript.
 */
import {
  LEASE_PROLONGED_EVENT_TYPE,
  type RecordChange,
  type StoredRecord,
} from '@metad/eventsourcing';
import {
  invariant,
  parseJson,
  type CumulativeLeaderTimeMs,
  type LogTime,
  type Term,
} from '@metad/foundation';
import { CLAIM_KIND, diffAppliedKinds, type AppliedKindSet } from '@metad/kinds/rules';
import { raisePartitionFeatureLevel } from '../machine-settings.js';
import { initialRetention, type Horizon } from '../retention/partition-retention.js';
import { NOTHING_DONE, type EntryEffect } from '../state/entry-effect.js';
import { applyKindDeclarationsChange, type UserPartitionState } from '../state/machine-state.js';
import { withOriginOf } from '../state/origins.js';
import type {
  TranscribedChange,
  TranscribedEntryPayload,
  TranscriptEnd,
} from './transcribed-entry.js';

/** The point at which the logs of a new layout begin, if they lack the start of the history. */
export interface TranscriptBase {
  readonly horizon: Horizon;
  readonly term: Term;
  readonly level: number;
  readonly kinds: AppliedKindSet;
}

export function beginTranscriptAt(
  state: UserPartitionState,
  { horizon, term, level, kinds }: TranscriptBase,
): void {
  invariant(state.index === 0, 'a new layout must begin in an empty partition');
  raisePartitionFeatureLevel(state, level);
  state.index = horizon.index;
  state.term = state.clock.term = term;
  state.latestTime = state.clock.time = horizon.at as LogTime;
  state.retention = { ...initialRetention(horizon.index), horizon };
  applyKindDeclarationsChange(state, JSON.stringify(diffAppliedKinds(state.kinds, kinds)));
  openTranscript(state);
}

export function openTranscript(
  state: UserPartitionState,
  kindsWithoutHistory: readonly string[] = [],
): void {
  state.transcript = { kindsWithoutHistory: new Set(kindsWithoutHistory) };
  state.records.suspendIndexes();
}

export function addBaseRecord(state: UserPartitionState, marked: StoredRecord): void {
  const { hasNoHistory, ...record } = marked;
  if (hasNoHistory && !state.kinds.builtIn.kindsWithoutHistory.has(record.kind))
    state.transcript?.kindsWithoutHistory.add(record.kind);
  state.records.replace(null, record);
}

export function applyTranscribedEntry(state: UserPartitionState, body: string): EntryEffect {
  const payload = parseJson(body) as TranscribedEntryPayload;
  if (state.transcript === null) openTranscript(state);
  switch (payload.step) {
    case 'changes': {
      const { commandId, command, actor, provedBy, reason } = payload.cause;
      const changes = payload.changes.map((change) => applyChange(state, change));
      return {
        commandId,
        command,
        actor,
        provedBy,
        reason,
        changes,
        prolonged: [],
        rejected: null,
      };
    }
    case 'records':
      return { ...NOTHING_DONE, prolonged: payload.records.flatMap((one) => store(state, one)) };
    case 'index':
      state.records.resumeIndexes(payload.records);
      return NOTHING_DONE;
    case 'end':
      endTranscript(state, payload);
      return NOTHING_DONE;
  }
}

function applyChange(
  { records, index, transcript }: UserPartitionState,
  change: TranscribedChange,
): RecordChange {
  const { type, kind, namespace, key, version, data, hasNoHistory } = change;
  const before = records.get(kind, namespace, key);
  const after = change.after && {
    kind,
    namespace,
    key,
    version,
    value: change.after.value ?? data,
    ownership: change.after.ownership,
    lease: change.after.lease,
    createdAt: change.after.createdAt,
    updatedAt: change.after.updatedAt,
    index,
  };
  invariant((before ?? after) !== null, 'a transcribed removal must name an existing record');
  records.replace(before, after);
  const applied = withOriginOf(change, {
    type,
    kind,
    namespace,
    key,
    version,
    data,
    before,
    after,
  });
  if (!hasNoHistory) return applied;
  transcript?.kindsWithoutHistory.add(kind);
  return { ...applied, hasNoHistory };
}

/** Adds a claim, or gives a record the ends of its leases. Returns what the tables must learn. */
function store({ records, index }: UserPartitionState, record: StoredRecord): RecordChange[] {
  const { kind, namespace, key, version, lease, ownership } = record;
  if (kind === CLAIM_KIND.kind) {
    records.replace(null, { ...record, index });
    return [];
  }
  const before = records.get(kind, namespace, key);
  invariant(before?.version === version, 'a transcribed lease must belong to a current record');
  const after = { ...before, lease, ownership };
  records.renew(before, after);
  const type = LEASE_PROLONGED_EVENT_TYPE;
  return [{ type, kind, namespace, key, version, data: {}, before, after }];
}

/** Continues above all former partitions. Every earlier command id counts as forgotten. */
function endTranscript(state: UserPartitionState, end: TranscriptEnd): void {
  state.records.resumeIndexes(Infinity);
  state.transcript = null;
  state.version = end.version;
  state.clock.age = end.age as CumulativeLeaderTimeMs;
  state.remembered.forgotten.addWithoutNamespace(Infinity, end.restoredUntil);
}
