// A command's event, record, reply and remembered outcome share one value and its JSON text,
// because serializing and hashing each of them would dominate the cost of applying. Deciders must
// therefore never modify a value.
import { formatLogPosition, type CommandReply } from '@metad/contract';
import { formatIsoTime, keyToJson, stringifyJsonCached } from '@metad/eventsourcing';
import type { DomainEvent, StoredRecord } from '@metad/eventsourcing';
import { parseJson } from '@metad/foundation';
import { replyOutcomeName, replyPosition, rejectionToError, toApiRecordBody } from './outcome.js';
import type {
  AcceptedCommandOutcome,
  ApplyResult,
  DryRunResult,
  PartitionAndIncarnation,
} from './outcome.js';
import type { RecordWithValue } from './records/stored-record.js';

/* Builds the JSON for a command's reply, for the events sent to watchers, and for the result
   that is stored for retries. All three contain the same data, and serialising it three times
   would cost more than executing the command. The data is therefore serialised once
   (`stringifyJsonCached`) and the texts are built by concatenation. Property order is not
   significant. Names of kinds, namespaces and events need no escaping. */

// Caches the last serialised record, because a command's event and reply contain the same one.
let lastRecord: StoredRecord | null = null;
let lastText = '';

/** Returns a record's API form (see `toApiRecordBody`) as JSON text. */
export function recordToJson(record: StoredRecord): string {
  if (record === lastRecord) return lastText;
  lastText = `${headText(record)}${stringifyJsonCached(record.value)}}`;
  lastRecord = record;
  return lastText;
}

/** Returns the API form, as JSON text, of a record whose value is JSON text already. */
export const unparsedRecordToJson = (record: RecordWithValue<string>): string =>
  `${headText(record)}${record.value}}`;

function headText(record: Omit<StoredRecord, 'value'>): string {
  const { kind, namespace, key, version, createdAt, updatedAt, ownership, lease } = record;
  let text = `{"kind":"${kind}","namespace":"${namespace}","id":${keyToJson(key)}`;
  text += `,"version":${version},"createdAt":"${formatIsoTime(createdAt)}"`;
  text += `,"updatedAt":"${formatIsoTime(updatedAt)}"`;
  if (ownership !== null) {
    text += `,"owner":${JSON.stringify(ownership.owner)},"fence":${ownership.fence}`;
    if (ownership.lease) text += `,"ownedUntil":"${formatIsoTime(ownership.lease.endsAt)}"`;
  }
  if (lease !== null) text += `,"expiresAt":"${formatIsoTime(lease.endsAt)}"`;
  return `${text},"data":`;
}

const BRIEF_OUTCOME = { events: [], record: null, brief: true } as const;

/** Returns the reply to an accepted command as JSON text, without events and record if `isBrief`. */
export function replyToJson(
  outcome: AcceptedCommandOutcome,
  duplicate: boolean,
  { incarnation, partition }: PartitionAndIncarnation,
  isBrief = false,
  position: string = formatLogPosition(incarnation, partition, outcome.index),
): string {
  const { version, fence, reads } = outcome;
  const { events, record, brief } = isBrief ? BRIEF_OUTCOME : outcome;
  const name = replyOutcomeName(outcome, duplicate);
  const fenced = fence === null ? '' : `,"fence":${fence}`;
  const shortened = brief === true ? ',"brief":true' : '';
  const what = `"version":${version}${fenced},"position":"${position}"${shortened}`;
  const after = nullableRecordToJson(record);
  const read = reads === undefined ? '' : `,"reads":[${reads.map(nullableRecordToJson).join()}]`;
  return `{"outcome":"${name}",${what},"events":${eventsToJson(events)},"record":${after}${read}}`;
}

const nullableRecordToJson = (record: StoredRecord | null): string =>
  record === null ? 'null' : recordToJson(record);

/** Returns the reply to a command as JSON text. Throws a `MetadError` if the command was rejected. */
export function resultToJson(
  result: ApplyResult,
  scope: PartitionAndIncarnation,
  isBrief = false,
): string {
  const { outcome, duplicate } = result;
  const position = replyPosition(result, scope);
  if (!outcome.accepted) throw rejectionToError(outcome, scope, position);
  return replyToJson(outcome, duplicate, scope, isBrief, position);
}

/** Returns the reply to a command. Throws a `MetadError` if the command was rejected. */
export function toCommandReply(
  result: ApplyResult,
  scope: PartitionAndIncarnation,
  isBrief = false,
): CommandReply {
  return parseJson(resultToJson(result, scope, isBrief)) as CommandReply;
}

/**
 * Returns the reply to a dry run, which shows each affected record before and after the change.
 * Throws a `MetadError` if the command would be rejected.
 */
export function dryRunReply(result: DryRunResult, scope: PartitionAndIncarnation): CommandReply {
  const body = (record: (typeof result.changes)[number]['after']) =>
    record === null ? null : toApiRecordBody(record);
  const changes = result.changes.map(({ type, kind, namespace, key, before, after }) => ({
    type,
    kind,
    namespace,
    key,
    before: body(before),
    after: body(after),
  }));
  const reply = toCommandReply(result, scope);
  return { ...reply, dryRun: true, changes } as CommandReply;
}

/** Returns a list of events as JSON text. */
export function eventsToJson(events: readonly DomainEvent[]): string {
  let text = '[';
  for (const { type, data } of events) {
    if (text !== '[') text += ',';
    text += `{"type":"${type}","data":${stringifyJsonCached(data)}}`;
  }
  return `${text}]`;
}
