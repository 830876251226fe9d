// A field path names a field through nested objects, such as `issuer.name`. The name of a top-level
// field is also a path. A path never leads into a list, a map or a `json` value.
import type { FieldDeclaration, KindDeclaration } from './declaration.js';

type WithFields = Pick<KindDeclaration, 'fields'>;

/**
 * Returns the declaration of the field at a path, or undefined if there is none. Key fields are not
 * among a kind's `fields`; see `keyFieldDeclaration`.
 */
export function fieldAtPath({ fields }: WithFields, path: string): FieldDeclaration | undefined {
  const dot = path.indexOf('.');
  const name = dot < 0 ? path : path.slice(0, dot);
  const field = Object.hasOwn(fields, name) ? fields[name] : undefined;
  if (dot < 0) return field;
  return field?.type === 'object' ? fieldAtPath(field, path.slice(dot + 1)) : undefined;
}

/** Returns the value at a field path in a record's data, or undefined if the data has none. */
export function valueAtPath(data: unknown, path: string): unknown {
  if (!path.includes('.')) return ownProperty(data, path);
  return path.split('.').reduce(ownProperty, data);
}

const ownProperty = (value: unknown, name: string): unknown =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && Object.hasOwn(value, name)
    ? (value as Record<string, unknown>)[name]
    : undefined;

/** Lists every field path with its declaration. An object comes before its own fields. */
export const fieldPaths = ({ fields }: WithFields): (readonly [string, FieldDeclaration])[] =>
  Object.entries(fields).flatMap(([name, field]) => [
    [name, field] as const,
    ...(field.type === 'object' ? fieldPaths(field) : []).map(
      ([path, nested]) => [`${name}.${path}`, nested] as const,
    ),
  ]);
