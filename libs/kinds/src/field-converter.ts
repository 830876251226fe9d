// Builds functions that convert declared values at every depth, for the server and for clients.
import {
  fieldDefaultValue,
  itemDeclaration,
  type FieldDeclaration,
  type ObjectField,
} from './declaration.js';
import { isJsonObject } from './presentation/merge-patch.js';

export type Convert = (value: unknown) => unknown;

/** Describes a conversion of all values of a record. */
export interface Conversion {
  /** Returns the function that converts a field without nested fields, or null for no change. */
  readonly scalar: (field: FieldDeclaration) => Convert | null;
  readonly fillsDefaults: boolean;
}

/** Builds the function that converts a field's values. Returns null if no value can change. */
export function buildFieldConverter(
  field: FieldDeclaration,
  conversion: Conversion,
): Convert | null {
  if (field.type === 'object') return buildObjectConverter(field.fields, conversion);
  if (field.type !== 'list' && field.type !== 'map') return conversion.scalar(field);
  const convert = buildFieldConverter(itemDeclaration(field), conversion);
  if (convert === null) return null;
  if (field.type === 'list') {
    return (list): unknown => {
      if (!Array.isArray(list)) return list;
      const items = list.map(convert);
      return items.every((item, at) => item === list[at]) ? list : items;
    };
  }
  return (map) => {
    if (!isJsonObject(map)) return map;
    const entries = Object.entries(map).map(([key, item]) => [key, convert(item)] as const);
    return entries.every(([key, item]) => item === map[key]) ? map : Object.fromEntries(entries);
  };
}

export function buildObjectConverter(
  fields: ObjectField['fields'],
  conversion: Conversion,
): Convert | null {
  const members = Object.entries(fields).flatMap(([name, field]) => {
    const convert = buildFieldConverter(field, conversion);
    const fallback = conversion.fillsDefaults ? (fieldDefaultValue(field) ?? undefined) : undefined;
    return convert === null && fallback === undefined ? [] : [{ name, convert, fallback }];
  });
  if (members.length === 0) return null;
  return (object) => {
    if (!isJsonObject(object)) return object;
    let copy: Record<string, unknown> | null = null;
    for (const { name, convert, fallback } of members) {
      const given = object[name];
      const filled = given === undefined ? fallback : given;
      const value = convert === null ? filled : convert(filled);
      if (value !== given) (copy ??= { ...object })[name] = value;
    }
    return copy ?? object;
  };
}
