import {
  keyToJson,
  stringifyJsonCached,
  type Rejection,
  type StoredRecord,
} from '@metad/eventsourcing';
import { invariant, parseJson } from '@metad/foundation';
import type { AcceptedCommandOutcome, CommandOutcome } from '../outcome.js';
import { eventsToJson } from '../record-text.js';

/* Encodes a command's result as JSON for the deduplication table. The JSON holds only what the
   command's fixed-size row lacks: the events or the rejection, and the record. Record fields are
   omitted if they can be derived. For example, the record's value usually equals the last
   event's data. */

/**
 * A record as it is stored in the JSON of a command result. Fields that can be derived from the
 * rest of the result are omitted.
 */
type EncodedRecord = Pick<StoredRecord, 'kind' | 'namespace' | 'key' | 'createdAt'> &
  Partial<StoredRecord>;

interface EncodedOutcome {
  readonly events?: AcceptedCommandOutcome['events'];
  readonly rejection?: Rejection;
  readonly record: EncodedRecord | null;
  /** Set if the complete result has values of other partitions. Never set below feature level 4. */
  readonly brief?: true;
}

export function encodeCommandOutcome(outcome: CommandOutcome): string {
  const record = outcome.record ?? null;
  const after = record === null ? 'null' : encodeRecord(record, outcome);
  const end = outcome.brief === true ? ',"brief":true}' : '}';
  return outcome.accepted
    ? `{"events":${eventsToJson(outcome.events)},"record":${after}${end}`
    : `{"rejection":${JSON.stringify(outcome.rejection)},"record":${after}${end}`;
}

function encodeRecord(record: StoredRecord, outcome: CommandOutcome): string {
  const { kind, namespace, key, value, version, createdAt, updatedAt, ownership, lease } = record;
  let text = `{"kind":"${kind}","namespace":"${namespace}","key":${keyToJson(key)}`;
  text += `,"createdAt":${createdAt}`;
  if (version !== versionOf(outcome)) text += `,"version":${version}`;
  if (record.index !== outcome.index) text += `,"index":${record.index}`;
  if (updatedAt !== outcome.time) text += `,"updatedAt":${updatedAt}`;
  if (ownership !== null) text += `,"ownership":${JSON.stringify(ownership)}`;
  if (lease !== null) text += `,"lease":${JSON.stringify(lease)}`;
  if (value !== dataOf(outcome)) text += `,"value":${stringifyJsonCached(value)}`;
  return `${text}}`;
}

/**
 * Rebuilds a command's complete result from its summary in the deduplication table (`brief`) and
 * the JSON that `encodeCommandOutcome` wrote.
 */
export function decodeCommandOutcome(text: string, brief: CommandOutcome): CommandOutcome {
  const { events = [], rejection, record, ...flags } = parseJson(text) as EncodedOutcome;
  const outcome: CommandOutcome = brief.accepted
    ? { ...brief, events }
    : { ...brief, rejection: rejection ?? brief.rejection };
  return { ...outcome, ...flags, record: record === null ? null : recordOf(record, outcome) };
}

function recordOf(kept: EncodedRecord, outcome: CommandOutcome): StoredRecord {
  const value = kept.value ?? dataOf(outcome);
  invariant(
    value !== undefined,
    'a stored outcome must contain its record value, directly or in an event',
  );
  return {
    version: versionOf(outcome),
    index: outcome.index,
    updatedAt: outcome.time,
    ownership: null,
    lease: null,
    ...kept,
    value,
  };
}

const versionOf = (outcome: CommandOutcome) => (outcome.accepted ? outcome.version : 0);
const dataOf = (outcome: CommandOutcome) =>
  outcome.accepted ? outcome.events[outcome.events.length - 1]?.data : undefined;
