import { formatPosition, type CommandReply } from '@metad/contract';
import { formatIsoTime, jsonText } from '@metad/eventsourcing';
import type { DomainEvent, StoredRecord } from '@metad/eventsourcing';
import { replyName, toError, toRecordBody } from './outcome.js';
import type { Accepted, ApplyResult, DryRunResult, PositionScope } from './outcome.js';

/*
 * What every command makes, as JSON: the answer, the event for watchers, what is remembered for a
 * retry. All three hold the event's data and the record; their texts are put together here from one
 * text of the data (`jsonText`), since to write objects out three times costs more than to decide.
 * The order of properties is free. Names of kinds, namespaces and events need no escapes.
 */

// The record whose text was made last: its event and the answer to its command hold the same.
let lastRecord: StoredRecord | null = null;
let lastText = '';

/** JSON of `toRecordBody`. */
export function recordText(record: StoredRecord): string {
  if (record === lastRecord) return lastText;
  // `join` makes one flat string; `+` would leave a tree that each user has to walk again.
  lastText = [headText(record), jsonText(record.value), '}'].join('');
  lastRecord = record;
  return lastText;
}

function headText(record: StoredRecord): string {
  const { kind, namespace, key, version, createdAt, updatedAt, ownership, lease } = record;
  let text = `{"kind":"${kind}","namespace":"${namespace}","id":${JSON.stringify(key)}`;
  text += `,"version":${version},"createdAt":"${formatIsoTime(createdAt)}"`;
  text += `,"updatedAt":"${formatIsoTime(updatedAt)}"`;
  if (ownership !== null) {
    text += `,"owner":${JSON.stringify(ownership.owner)},"fence":${ownership.fence}`;
    if (ownership.lease) text += `,"ownedUntil":"${formatIsoTime(ownership.lease.endsAt)}"`;
  }
  if (lease !== null) text += `,"expiresAt":"${formatIsoTime(lease.endsAt)}"`;
  return `${text},"data":`;
}

/** The reply to the client as JSON. */
export function replyText(
  outcome: Accepted,
  duplicate: boolean,
  { incarnation, partition }: PositionScope,
): string {
  const { version, fence, index, events, record, brief } = outcome;
  const name = replyName(outcome, duplicate);
  const fenced = fence === null ? '' : `,"fence":${fence}`;
  const position = formatPosition(incarnation, partition, index);
  const shortened = brief === true ? ',"brief":true' : '';
  const what = `"version":${version}${fenced},"position":"${position}"${shortened}`;
  const after = record === null ? 'null' : recordText(record);
  return `{"outcome":"${name}",${what},"events":${eventsText(events)},"record":${after}}`;
}

/** The reply to the client. Throws the `MetadError` of a refused command. */
export function toCommandReply(
  { outcome, duplicate }: ApplyResult,
  scope: PositionScope,
): CommandReply {
  if (!outcome.accepted) throw toError(outcome, scope);
  return JSON.parse(replyText(outcome, duplicate, scope)) as CommandReply;
}

/**
 * What would happen, with the records before and after; refusals are thrown as for the real one.
 */
export function dryRunReply(result: DryRunResult, scope: PositionScope): CommandReply {
  const body = (record: (typeof result.changes)[number]['after']) =>
    record === null ? null : toRecordBody(record);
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

/** JSON of a list of events. */
export function eventsText(events: readonly DomainEvent[]): string {
  let text = '[';
  for (const { type, data } of events) {
    if (text !== '[') text += ',';
    text += `{"type":"${type}","data":${jsonText(data)}}`;
  }
  return `${text}]`;
}
