/* The checks that precede the rules of a kind. Each returns null if the command may proceed. */
import { formatIsoTime, hasSameJsonContent, parseIsoTime } from '@metad/eventsourcing';
import type { SourceRecord, SourceValue } from '../source-types.js';
import { reject, type Rejection } from './decision.js';

/** How far a client's clock may be ahead of the leader's. */
const CLOCK_SKEW_MS = 5_000;
const NO_RECORD = 'there is no such record';

/** Rejects a version 7 UUID that is so old that its command may have been applied and forgotten. */
export function checkHorizon(commandId: string, horizon: number): Rejection | null {
  if (horizon === 0 || commandId[14] !== '7') return null;
  const time = Number.parseInt(commandId.slice(0, 8) + commandId.slice(9, 13), 16);
  if (time > horizon + CLOCK_SKEW_MS) return null;
  const madeAt = formatIsoTime(time);
  const rememberedSince = formatIsoTime(horizon);
  const message =
    `this commandId was made at ${madeAt}, before what is remembered here (since ` +
    `${rememberedSince}): whether it was applied cannot be told any more. Read the ` +
    'record; if the id is new, the clock that made it is behind';
  return reject('OUTCOME_UNKNOWN', 'command-id-horizon', message, { madeAt, rememberedSince });
}

export function checkDeadline(
  deadline: string | undefined,
  now: number,
  windowMs: number,
): Rejection | null {
  if (deadline === undefined) return null;
  const time = parseIsoTime(deadline);
  if (time === null) {
    const message = `deadline is not an ISO 8601 date and time with a zone: ${deadline}`;
    return reject('INVALID_ARGUMENT', 'deadline-iso-8601', message);
  }
  if (now > time) {
    const message = 'the deadline was over before the command was applied; nothing was changed';
    return reject('DEADLINE_EXCEEDED', 'deadline', message, { lateMs: now - time });
  }
  if (time - now <= windowMs) return null;
  const message = `deadline is more than ${windowMs} ms ahead (deduplicationWindowMs)`;
  const details = { limit: 'deduplicationWindowMs', max: windowMs };
  return reject('INVALID_ARGUMENT', 'deadline-within-window', message, details);
}

export function checkExpectation(
  expect: SourceValue | null,
  record: SourceRecord | null,
): Rejection | null {
  for (const [field, expected] of Object.entries(expect ?? {})) {
    const rejection = checkField(field, expected, record);
    if (rejection !== null) return rejection;
  }
  return null;
}

function checkField(
  field: string,
  expected: unknown,
  record: SourceRecord | null,
): Rejection | null {
  if (field === 'version') return checkVersion(expected, record);
  if (field === 'absent')
    return record ? unmet('expect-absent', 'the record is there already') : null;
  if (field === 'exists') return record ? null : unmet('expect-exists', NO_RECORD);
  if (record === null) return unmet('expect-field', NO_RECORD, { field });
  const fields: SourceValue = { ...record.value, fence: record.fence };
  const actual = Object.hasOwn(fields, field) ? fields[field] : null;
  if (hasSameJsonContent(actual, expected)) return null;
  return unmet('expect-field', `${field} is not as expected`, { field, expected, actual });
}

function checkVersion(expected: unknown, record: SourceRecord | null): Rejection | null {
  if ((record?.version ?? 0) === expected) return null;
  const actual = record === null ? NO_RECORD : `it is at version ${record.version}`;
  const message = `not at version ${String(expected)}: ${actual}; read it and decide again`;
  return reject('VERSION_CONFLICT', 'expect-version', message, { expected });
}

const unmet = (rule: string, message: string, details?: SourceValue): Rejection =>
  reject('PRECONDITION_FAILED', rule, message, details);
