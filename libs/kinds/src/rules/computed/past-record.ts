// Presents a past version of a record under its kind's current declaration. History queries, undo
// and replayed events use these functions, and `fieldColumnSql` states the same rule in SQL.
//
// Once a rename has ended, the declaration no longer says which field replaced the dropped one. Any
// field that a version lacks may then have had the dropped field's value, so it gets no default.
import type { JsonRecordData } from '@metad/eventsourcing';
import type { KindDeclaration } from '../../declaration.js';
import { withDefaults } from '../field-values.js';
import { ComputationRejected, computedFieldsOf } from './computed-field.js';
import { convertRecord } from './convert-record.js';

/** Returns false for the fields that cannot be one of a pair. */
export const mayReplaceField = (
  { fields, reconciled }: Pick<KindDeclaration, 'fields' | 'reconciled'>,
  name: string,
): boolean => fields[name]?.managed !== true && !(reconciled === true && name === 'status');

/** Returns the fields whose values in a past version follow neither from it nor from a default. */
export function unknownFieldsOf(kind: KindDeclaration, stored: JsonRecordData): string[] {
  const has = (name: string): boolean => Object.hasOwn(stored, name);
  if (kind.dropped?.some(has) !== true) return [];
  const isComputable = (name: string): boolean =>
    computedFieldsOf(kind).all.some((field) => field.name === name && field.inputs.every(has));
  return Object.keys(kind.fields).filter(
    (name) => !has(name) && mayReplaceField(kind, name) && !isComputable(name),
  );
}

/** Adds the defaults that a past version had. Returns `stored` itself if it lacks none. */
export function presentPastRecord(kind: KindDeclaration, stored: JsonRecordData): JsonRecordData {
  const data = withDefaults(kind.fields, stored);
  const unknown = data === stored ? [] : unknownFieldsOf(kind, stored);
  if (unknown.length === 0) return data;
  return Object.fromEntries(Object.entries(data).filter(([name]) => !unknown.includes(name)));
}

/** Returns the computed fields that a past version lacks, or undefined if none can be computed. */
export function computePastFields(
  kind: KindDeclaration,
  stored: JsonRecordData,
): JsonRecordData | undefined {
  const converted = convertRecord(kind, stored);
  if (converted === stored || converted instanceof ComputationRejected) return undefined;
  const unknown = unknownFieldsOf(kind, stored);
  const names = computedFieldsOf(kind)
    .all.map(({ name }) => name)
    .filter((name) => name in converted && !(name in stored) && !unknown.includes(name));
  if (names.length === 0) return undefined;
  return Object.fromEntries(names.map((name) => [name, converted[name]]));
}
