// An edit creates a record, changes its desired state or a secret, begins its deletion, or removes it.
// Statuses, managed fields, ownership and the conversions of a kind change are no edits. A resealing is
// none either, but only the command shows that. Nor is a renewal, or a declared command that changes no field.
import { isJsonEqual, type JsonRecordData } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import type { KindDeclaration } from '../declaration.js';
import { desiredStateOf, isBeingDeleted } from '../managed-fields.js';
import { ComputationRejected } from './computed-fields/computed-field.js';
import { convertRecord } from './computed-fields/convert-record.js';
import { normalizeFieldValues } from './field-values.js';
import { withoutUndeclaredNestedFields } from './removed-fields.js';

const desiredNamesOf = memoizeByObject((kind: KindDeclaration) => [
  ...Object.keys(desiredStateOf(kind, kind.fields)),
  'ttlMs',
]);

/** Null stands for an absent record. */
export const isEdit = (
  kind: KindDeclaration,
  before: JsonRecordData | null,
  after: JsonRecordData | null,
): boolean =>
  before === null ||
  after === null ||
  isBeingDeleted(kind, before) !== isBeingDeleted(kind, after) ||
  changesDesiredState(kind, before, after);

export const changesDesiredState = (
  kind: KindDeclaration,
  before: JsonRecordData,
  after: JsonRecordData,
): boolean => changesFields(kind, desiredNamesOf(kind), before, after);

/** Compares the named top-level fields. What a rewrite would change does not count as a change. */
export function changesFields(
  kind: KindDeclaration,
  names: readonly string[],
  before: JsonRecordData,
  after: JsonRecordData,
): boolean {
  let rewritten: JsonRecordData | undefined;
  return names.some(
    (name) =>
      !isJsonEqual(before[name], after[name]) &&
      !isJsonEqual((rewritten ??= asRewritten(kind, before))[name], after[name]),
  );
}

function asRewritten(kind: KindDeclaration, stored: JsonRecordData): JsonRecordData {
  const data = withoutUndeclaredNestedFields(stored, kind);
  const converted = convertRecord(kind, data);
  return normalizeFieldValues(
    kind.fields,
    converted instanceof ComputationRejected ? data : converted,
  );
}
