/*
 * Converts today's records, events and results back to the form of release 0.1. The
 * comparison uses these functions instead of `convert.ts`, so that it also finds whatever the
 * conversion has lost.
 */
import type { RecordChange, StoredRecord } from '@metad/eventsourcing';
import type { ApplyResult } from '@metad/state-machine';
import type {
  SourceChange,
  SourceEvent,
  SourceOutcome,
  SourceRecord,
  SourceValue,
} from './source/index.js';

export function toSourceRecord(record: StoredRecord): SourceRecord {
  const { kind, namespace, key, version, ownership, createdAt, updatedAt, index } = record;
  const value = {
    ...(kind === 'resource' ? withKindField(record.value) : record.value),
    ...(ownership && { owner: ownership.owner }),
    ...(ownership?.lease && { ttlMs: ownership.lease.ttlMs }),
  };
  const fence = ownership?.fence ?? null;
  const expiresAt = (record.lease ?? ownership?.lease)?.endsAt ?? null;
  return { kind, namespace, key, version, fence, value, createdAt, updatedAt, index, expiresAt };
}

export function toSourceChange(change: RecordChange): Omit<SourceChange, 'before'> {
  const { kind, namespace, key, after } = change;
  return { ...toSourceEvent(change), kind, namespace, key, after: after && toSourceRecord(after) };
}

export function toSourceOutcome(outcome: ApplyResult['outcome']): SourceOutcome {
  const record = outcome.record && toSourceRecord(outcome.record);
  if (!outcome.accepted) return { ...outcome, record };
  return { ...outcome, events: outcome.events.map(toSourceEvent), record: record ?? null };
}

const toSourceEvent = ({ type, data }: SourceEvent): SourceEvent => ({
  type,
  data: type === 'ResourceAssigned' ? withKindField(data) : data,
});

const withKindField = ({ type, ...fields }: SourceValue): SourceValue =>
  type === undefined ? fields : { ...fields, kind: type };
