import { hash } from 'node:crypto';
import { invalidFieldError, type KindDefaults } from '@metad/contract';
import { canonicalJson, memoizeByObject } from '@metad/foundation';
import { fieldDefaultValue, itemDeclaration, type FieldDeclaration } from '../index.js';
import { mayLackFieldDefaults, type ActiveKinds, type KindRegistry } from '../rules/index.js';
import type { WatchFilter } from './watch-filter.js';

type Fields = Readonly<Record<string, FieldDeclaration>>;
/** A field's path and its default. The items of a list or map have the path element `*`. */
type FieldDefault = readonly [path: string, value: unknown];

function listDefaults(field: FieldDeclaration, path: string): FieldDefault[] {
  const value = fieldDefaultValue(field);
  const own: FieldDefault[] = value === null ? [] : [[path, value]];
  if (field.type === 'object') return [...own, ...listMemberDefaults(field.fields, `${path}.`)];
  if (field.type !== 'list' && field.type !== 'map') return own;
  return [...own, ...listDefaults(itemDeclaration(field), `${path}.*`)];
}

const listMemberDefaults = (fields: Fields, prefix: string): FieldDefault[] =>
  Object.entries(fields).flatMap(([name, field]) => listDefaults(field, prefix + name));

const hashDefaults = memoizeByObject((fields: Fields) => {
  const defaults = Object.fromEntries(listMemberDefaults(fields, ''));
  return { text: hash('sha256', canonicalJson(defaults)).slice(0, 16) };
});

/**
 * Returns a hash of the defaults of a kind's fields, or null if the kind does not exist.
 *
 * A node fills in defaults when it reads a record, so a change of defaults can alter records without
 * events. Any other change of a declaration either rewrites records, which causes events, or leaves
 * them as they are. A copy of the records must therefore be reloaded only when this hash changes.
 */
export function defaultsHashOf(kind: string | null, kinds: KindRegistry): string | null {
  const definition = kind === null ? null : kinds.kind(kind);
  return definition === null ? null : hashDefaults(definition.declaration.fields).text;
}

/** Identifies the defaults of those of `kinds` that exist. */
export function describeDefaults(
  kinds: readonly string[],
  { generation, registry }: ActiveKinds,
): KindDefaults {
  const hashes = kinds.flatMap((kind) => {
    const text = defaultsHashOf(kind, registry);
    return text === null ? [] : [[kind, mayLackFieldDefaults(kind, registry) ? text : ''] as const];
  });
  return { generation, hashes: Object.fromEntries(hashes) };
}

/** Throws INVALID_ARGUMENT unless a watch with this filter may use the option `watchDefaults`. */
export function requireKindForDefaults({ kind }: WatchFilter): void {
  if (kind === null) throw invalidFieldError('watchDefaults', 'needs a filter that names a kind');
}
