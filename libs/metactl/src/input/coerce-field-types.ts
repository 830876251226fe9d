import { isObject } from '@metad/foundation';
import {
  isComparison,
  isScalarField,
  itemDeclaration,
  type FieldDeclaration,
  type KindDeclaration,
} from '@metad/kinds';
import { FieldTextError, parseFieldText } from './field-text.js';

type Data = Readonly<Record<string, unknown>>;
type Fields = Pick<KindDeclaration, 'fields' | 'numbered'>;

/**
 * Returns the declaration of a field of a command's data, or undefined if it is a plain string. The
 * path may lead through objects, maps and lists, as in `limits.cpu` and `rules.0.host`.
 */
export function findFieldDeclaration(
  { fields, numbered = {} }: Fields,
  path: string,
): FieldDeclaration | undefined {
  if (path === 'ttlMs') return { type: 'integer' };
  if (Object.hasOwn(numbered, path)) return numbered[path];
  return splitPath({ fields }, path).reduce(memberDeclaration, { type: 'object', fields });
}

/** Splits a path at its dots, except within the key of a label or of a map of scalars. */
export function splitPath(kind: Fields | null, path: string): string[] {
  const names = path.split('.');
  let field: FieldDeclaration | undefined = { type: 'object', fields: kind?.fields ?? {} };
  for (const [at, name] of names.entries()) {
    if (field?.type === 'labels' || (field?.type === 'map' && isScalarField(field.of))) {
      return [...names.slice(0, at), names.slice(at).join('.')];
    }
    field = memberDeclaration(field, name);
  }
  return names;
}

/** Returns the declaration of one member of an object, a map or a list. */
export function memberDeclaration(
  field: FieldDeclaration | undefined,
  name: string,
): FieldDeclaration | undefined {
  if (field?.type === 'list' || field?.type === 'map') return itemDeclaration(field);
  return field?.type === 'object' && Object.hasOwn(field.fields, name)
    ? field.fields[name]
    : undefined;
}

/**
 * Converts string values to the declared types of their fields, at any depth: `size=8` becomes a
 * number and `tags=a,b` a list. The members `0`, `1` and so on of a list field become its items. A
 * string in a `json` field stays a string. A value that cannot be converted exactly is left
 * unchanged for the server to reject.
 */
export const coerceFieldTypes = (kind: Fields, data: Data): Record<string, unknown> =>
  mapMembers(data, (name) => findFieldDeclaration(kind, name));

const mapMembers = (data: Data, declarationOf: (name: string) => FieldDeclaration | undefined) =>
  Object.fromEntries(
    Object.entries(data).map(([name, value]) => [name, coerceValue(declarationOf(name), value)]),
  );

/** Converts one value to the type of its field, by the rules of `coerceFieldTypes`. */
export function coerceValue(field: FieldDeclaration | undefined, value: unknown): unknown {
  if (field === undefined || field.type === 'json') return value;
  if (isScalarField(field) && isComparison(value)) return mapMembers(value as Data, () => field);
  if (isObject(value)) {
    const members = mapMembers(value, (name) => memberDeclaration(field, name));
    const names = Object.keys(members);
    const isList = names.length > 0 && names.every((name, at) => name === String(at));
    return field.type === 'list' && isList ? Object.values(members) : members;
  }
  if (typeof value !== 'string') return value;
  try {
    return parseFieldText(field, value);
  } catch (error) {
    if (error instanceof FieldTextError) return value;
    throw error;
  }
}
