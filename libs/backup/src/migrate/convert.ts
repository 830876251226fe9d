/*
 * Converts what release 0.1 stored to today's form. Only resources differ: their field `kind`
 * is now called `type`, and their owner and its time to live are no longer part of the value.
 */
import { asLogIndex, asRaftTerm } from '@metad/foundation';
import type { Entry } from '@metad/raft';
import {
  encodeCarriedEntry,
  type CarriedChange,
  type CarriedCommand,
  type CarriedLease,
  type CarriedOutcome,
  type CarriedRecord,
} from '@metad/state-machine';
import { renameKindToType, toCurrentCommand } from './old-commands.js';
import type {
  SourceChange,
  SourceCommand,
  SourceEntry,
  SourceEvent,
  SourceOutcome,
  SourceRecord,
  SourceValue,
} from './source/index.js';

/**
 * Returns the log entry that replaces an entry of release 0.1, at the same index and term. A
 * membership change becomes an empty entry, because the migrated cluster begins with one member.
 */
export function convertEntry(source: SourceEntry): Entry {
  const place = { index: asLogIndex(source.index), term: asRaftTerm(source.term), change: null };
  if (source.type === 'noop' || source.type === 'conf') {
    return { ...place, kind: 'noop', data: new Uint8Array(0) };
  }
  const { time, commandId, command, actor, reason, rejected } = source;
  const renewals = source.renewed.flatMap(({ kind, namespace, key, expiresAt }) =>
    expiresAt === null ? [] : [{ kind, namespace, key, endsAt: expiresAt }],
  );
  const data = encodeCarriedEntry({
    time,
    commandId,
    command,
    actor,
    reason,
    rejected,
    changes: source.changes.map(convertChange),
    ...(renewals.length > 0 && { renewals }),
    commands: source.commands.filter(({ remembered }) => remembered).map(convertCommand),
  });
  return { ...place, kind: 'command', data };
}

export function convertRecord(record: SourceRecord): CarriedRecord {
  const { kind, namespace, key, version, value, createdAt, updatedAt, index } = record;
  const common = { kind, namespace, key, version, createdAt, updatedAt, index };
  const lease = leaseOf(record);
  if (kind !== 'resource') return { ...common, value, ownership: null, lease };
  const { owner, ttlMs: _ttlMs, ...assignment } = value;
  const ownership =
    owner === undefined ? null : { owner: owner as string, fence: record.fence as number, lease };
  return { ...common, value: convertAssignment(assignment), ownership, lease: null };
}

/** Returns the `data` and `expect` with which a retry of a command reaches the state machine. */
export function convertRequest({
  command,
  request: { commandId, data, expect },
}: SourceCommand): Pick<CarriedCommand, 'commandId' | 'data' | 'expect'> {
  return toCurrentCommand(command, { commandId, data, ...(expect !== undefined && { expect }) });
}

const leaseOf = ({ value, expiresAt }: SourceRecord): CarriedLease | null =>
  expiresAt === null ? null : { ttlMs: value['ttlMs'] as number, endsAt: expiresAt };

const convertAssignment = (value: SourceValue) => renameKindToType(value) as SourceValue;

const convertEvent = ({ type, data }: SourceEvent): SourceEvent => ({
  type,
  data: type === 'ResourceAssigned' ? convertAssignment(data) : data,
});

function convertChange(change: SourceChange): CarriedChange {
  const { kind, namespace, key, after } = change;
  return { ...convertEvent(change), kind, namespace, key, after: after && convertRecord(after) };
}

function convertCommand(executed: SourceCommand): CarriedCommand {
  const { namespace, command, outcome } = executed;
  return { namespace, command, ...convertRequest(executed), outcome: convertOutcome(outcome) };
}

function convertOutcome(outcome: SourceOutcome): CarriedOutcome {
  const record = outcome.record ? convertRecord(outcome.record) : null;
  if (!outcome.accepted) {
    return { accepted: false, rejection: outcome.rejection, record } as CarriedOutcome;
  }
  const { changed, version, fence, events } = outcome;
  return { accepted: true, changed, version, fence, events: events.map(convertEvent), record };
}
