import { isJsonEqual, type JsonRecordData } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import {
  fieldDefaultValue,
  itemDeclaration,
  type FieldDeclaration,
  type KindDeclaration,
} from '../declaration.js';
import { normalizeFieldValue, someField, type Fields } from './field-values.js';

/**
 * Returns a record's data without the fields, at any depth, that `after` removes and that hold
 * their default. Such a field carries no information, so it does not block its own removal.
 */
export const withoutRemovedDefaults = (
  data: JsonRecordData,
  before: KindDeclaration,
  after: KindDeclaration,
): JsonRecordData =>
  mayRemoveFields(before.fields, after.fields)
    ? pruneObject(data, after.fields, before.fields)
    : { ...data };

const hasObjects = someField(({ type }) => type === 'object');

const mayRemoveFields = (before: Fields, after: Fields): boolean =>
  hasObjects(before) || Object.keys(before).some((name) => after[name] === undefined);

/** Returns a record's data without the nested fields that its kind no longer declares. */
export function withoutUndeclaredNestedFields(
  data: JsonRecordData,
  { fields }: KindDeclaration,
): JsonRecordData {
  if (!hasObjects(fields)) return data;
  return mapValues(data, (value, name) => {
    const field = fields[name];
    return field === undefined ? value : prune(value, field, null);
  });
}

/**
 * Drops the properties that `fields` does not declare. If the earlier fields are given as `before`,
 * drops only the properties that hold their earlier default.
 */
function pruneObject(data: JsonRecordData, fields: Fields, before: Fields | null): JsonRecordData {
  return Object.fromEntries(
    Object.entries(data).flatMap(([name, value]) => {
      const [field, was] = [fields[name], before && before[name]];
      if (was === undefined) return [[name, value]];
      if (field !== undefined) return [[name, prune(value, field, was)]];
      return was === null || isDefault(value, was) ? [] : [[name, value]];
    }),
  );
}

function prune(value: unknown, field: FieldDeclaration, was: FieldDeclaration | null): unknown {
  if (was !== null && was.type !== field.type) return value;
  if (field.type === 'object' && isObject(value)) {
    return pruneObject(value, field.fields, was && (was as typeof field).fields);
  }
  if (field.type !== 'list' && field.type !== 'map') return value;
  const pruneItem = (item: unknown): unknown =>
    prune(item, itemDeclaration(field), was && itemDeclaration(was as typeof field));
  if (Array.isArray(value)) return value.map(pruneItem);
  return isObject(value) ? mapValues(value, pruneItem) : value;
}

const mapValues = (
  object: JsonRecordData,
  convert: (value: unknown, name: string) => unknown,
): JsonRecordData =>
  Object.fromEntries(Object.entries(object).map(([name, value]) => [name, convert(value, name)]));

/** Returns true if a value equals its field's default once nested defaults are filled into both. */
function isDefault(value: unknown, field: FieldDeclaration): boolean {
  const fallback = fieldDefaultValue(field);
  if (fallback === null) return false;
  return isJsonEqual(normalizeFieldValue(field, value), normalizeFieldValue(field, fallback));
}
