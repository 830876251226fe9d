import { LEVEL_OF } from '@metad/contract';
import { rejection, isJsonEqual } from '@metad/eventsourcing';
import type { Rejection, StoredRecord, JsonRecordData } from '@metad/eventsourcing';
import { buildRecordPredicate, valueAtPath, type KindDeclaration } from '@metad/kinds';
import { expectsComparison } from '@metad/kinds/rules';

/**
 * Checks a command's preconditions (`expect`) against the current record. Returns null if all of
 * them hold, and a rejection otherwise. The preconditions `owner` and `fence` are compared with the
 * record's owner and fencing token, and `ttlMs` with the time to live of the record or else of its
 * ownership. A precondition of null requires the field to be absent. A precondition may name a
 * field of a nested object by its path, such as `issuer.name`. A comparison means the same as in a
 * filter. If `recordName` is given, the message of the rejection includes it.
 */
export function checkCommandPreconditions(
  expect: JsonRecordData,
  record: StoredRecord | null,
  kind: KindDeclaration,
  level: number,
  recordName?: string,
): Rejection | null {
  for (const name in expect) {
    const wanted = expect[name];
    const compares = level >= LEVEL_OF.managedFields && expectsComparison(kind, name, wanted);
    if (compares && record !== null && buildRecordPredicate(kind, { [name]: wanted })(record))
      continue;
    // A comparison that does not hold is reported like any other unequal value.
    const refusal = checkOne(name, wanted, record);
    if (refusal === null) continue;
    return recordName === undefined
      ? refusal
      : { ...refusal, message: `${recordName}: ${refusal.message}` };
  }
  return null;
}

function checkOne(name: string, wanted: unknown, record: StoredRecord | null): Rejection | null {
  switch (name) {
    case 'version':
      if ((record?.version ?? 0) === wanted) return null;
      return conflict(wanted, record);
    case 'absent':
      return record === null ? null : unmet('expect-absent', 'the record is there already');
    case 'exists':
      return record !== null ? null : unmet('expect-exists', 'there is no such record');
    default:
      return checkField(name, wanted, record);
  }
}

function checkField(name: string, wanted: unknown, record: StoredRecord | null): Rejection | null {
  if (record === null) return unmet('expect-field', 'there is no such record', { field: name });
  const actual = actualOf(name, record);
  if (isJsonEqual(actual ?? null, wanted ?? null)) return null;
  return unmet('expect-field', `${name} is not as expected`, {
    field: name,
    expected: wanted ?? null,
    actual: actual ?? null,
  });
}

function conflict(wanted: unknown, record: StoredRecord | null): Rejection {
  const stands = record === null ? 'there is no such record' : `it is at version ${record.version}`;
  const message = `not at version ${String(wanted)}: ${stands}; read it and decide again`;
  return rejection('VERSION_CONFLICT', 'expect-version', message, { expected: wanted });
}

const unmet = (rule: string, message: string, details?: JsonRecordData): Rejection =>
  rejection('PRECONDITION_FAILED', rule, message, details);

function actualOf(name: string, { value, ownership }: StoredRecord): unknown {
  if (name === 'owner' || name === 'fence') return ownership?.[name];
  return valueAtPath(value, name) ?? (name === 'ttlMs' ? ownership?.lease?.ttlMs : undefined);
}
