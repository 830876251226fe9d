// A restore can move a partition across several changes of a kind at once, or back. These rules keep
// it from losing values of computed and dropped fields on the way.
import { isJsonEqual, type JsonRecordData } from '@metad/eventsourcing';
import type { KindDeclaration } from '@metad/kinds';
import { convertRecord } from '@metad/kinds/rules';

/** Returns true if `older` has a field that `newer` has dropped, and cannot compute it again. */
export const needsDroppedField = (
  older: KindDeclaration,
  { dropped = [] }: KindDeclaration,
): boolean =>
  dropped.some(
    (name) => Object.hasOwn(older.fields, name) && older.fields[name]?.from === undefined,
  );

/**
 * Returns true if a record would miss a conversion by going directly from `before` to `after`.
 * `isNextChange` says that the record's partition was checking `after`, so no change lies between.
 */
export function skipsConversion(
  data: JsonRecordData,
  before: KindDeclaration,
  after: KindDeclaration,
  isNextChange: boolean,
): boolean {
  if (isNextChange || isJsonEqual(before, after)) return false;
  if (convertRecord(before, data) !== data) return true;
  // A change in between may have computed one of the new fields from the dropped value.
  const hasNewField = Object.keys(after.fields).some((name) => !Object.hasOwn(before.fields, name));
  return hasNewField && (after.dropped ?? []).some((name) => Object.hasOwn(data, name));
}

export const withoutDroppedFields = (
  data: JsonRecordData,
  { dropped }: KindDeclaration,
): JsonRecordData =>
  dropped === undefined
    ? data
    : Object.fromEntries(Object.entries(data).filter(([name]) => !dropped.includes(name)));
