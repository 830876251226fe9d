// Presents a past version of a record under its kind's current declaration. History queries, undo
// and replayed events use these functions, and `fieldColumnSql` states the same rule in SQL.
//
// The kind's field history says which field replaced a dropped one. If a version has a dropped
// field that the history does not mention, any field that the version lacks may be its replacement.
// A default could hide that value, so the fields that such a version lacks get no defaults.
import type { JsonRecordData } from '@metad/eventsourcing';
import type { KindDeclaration } from '../../declaration.js';
import { withDefaults } from '../field-values.js';
import { ComputationRejected, computedFieldsOf } from './computed-field.js';
import { convertRecord } from './convert-record.js';
import {
  findUncertainDefaults,
  withFirstDefaults,
  type UncertainDefault,
} from './default-history.js';
import { fieldHistoryOf } from './field-history.js';
import { recoverFields } from './recover-fields.js';

/** Returns false for managed fields and the status, because a rename cannot move a value to them. */
export const mayReplaceField = ({ fields, reconciled }: KindDeclaration, name: string): boolean =>
  fields[name]?.managed !== true && !(reconciled === true && name === 'status');

export interface PastRecord {
  /** The version with the values that `recoverFields` adds, or `stored` itself if there are none. */
  readonly data: JsonRecordData;
  /** The fields whose values follow neither from the version nor from a default. */
  readonly unknown: readonly string[];
  /** The part of `unknown` that the field history derives from this version, but could not recover. */
  readonly lost: readonly string[];
}

export function convertPastRecord(kind: KindDeclaration, stored: JsonRecordData): PastRecord {
  const { values, lost } = recoverFields(kind, stored);
  const data = Object.keys(values).length === 0 ? stored : { ...stored, ...values };
  const has = (name: string): boolean => Object.hasOwn(data, name);
  const isUntraced = fieldHistoryOf(kind).untraced.some(has);
  if (!isUntraced && lost.length === 0) return { data, unknown: lost, lost };
  const isUnknown = (name: string): boolean => {
    if (has(name) || !mayReplaceField(kind, name)) return false;
    if (lost.includes(name)) return true;
    const inputs = computedFieldsOf(kind).all.find((field) => field.name === name)?.inputs;
    if (isUntraced) return inputs?.every(has) !== true;
    return inputs?.some((input) => lost.includes(input)) === true;
  };
  return { data, unknown: Object.keys(kind.fields).filter(isUnknown), lost };
}

/**
 * Adds the defaults that a past version had, and the values of the fields that are no longer computed.
 * Returns `stored` itself if it lacks none.
 */
export function presentPastRecord(kind: KindDeclaration, stored: JsonRecordData): JsonRecordData {
  const { data, unknown } = convertPastRecord(kind, stored);
  const presented = withDefaults(withFirstDefaults(kind).fields, data);
  if (presented === stored || (data === stored && unknown.length === 0)) return presented;
  const isShown = ([name]: [string, unknown]): boolean =>
    Object.hasOwn(stored, name) ||
    (!unknown.includes(name) && kind.fields[name]?.from === undefined);
  return Object.fromEntries(Object.entries(presented).filter(isShown));
}

/** Returns the fields whose default in a past version is not known, apart from those that a rename explains. */
export function uncertainDefaultsOf(
  kind: KindDeclaration,
  stored: JsonRecordData,
): UncertainDefault[] {
  const { data, unknown } = convertPastRecord(kind, stored);
  return findUncertainDefaults(kind, data).filter(
    ({ path: [name = ''] }) => !unknown.includes(name),
  );
}

/** Returns the computed fields that a past version lacks, or undefined if none can be computed. */
export function computePastFields(
  kind: KindDeclaration,
  stored: JsonRecordData,
): JsonRecordData | undefined {
  const missing = computedFieldsOf(kind).all.filter(({ name }) => !(name in stored));
  if (missing.length === 0) return undefined;
  const { data, unknown } = convertPastRecord(kind, stored);
  const converted = convertRecord(withFirstDefaults(kind), data);
  if (converted instanceof ComputationRejected) return undefined;
  const known = missing.filter(({ name }) => name in converted && !unknown.includes(name));
  if (known.length === 0) return undefined;
  return Object.fromEntries(known.map(({ name }) => [name, converted[name]]));
}
