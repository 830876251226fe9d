import { DEFAULT_API_LIMITS } from '@metad/contract';
import type { KindDeclaration, ReferenceDeclaration } from '../../declaration.js';
import { valueAtPath } from '../../field-paths.js';

/** A reference of one record. `id` is the key of the target, in the namespace of that record. */
export interface ReferenceTarget extends ReferenceDeclaration {
  readonly id: string;
}

/** Lists the records to which `data` refers. A reference that lacks a field has no target. */
export const targetsOf = (
  { references = [] }: Pick<KindDeclaration, 'references'>,
  data: Readonly<Record<string, unknown>>,
): ReferenceTarget[] =>
  references.flatMap((reference) => {
    const id = targetIdOf(reference, data);
    return id === null ? [] : [{ kind: reference.kind, by: reference.by, id }];
  });

/** Returns null if `data` lacks one of the reference's fields. */
export function targetIdOf(
  { by }: ReferenceDeclaration,
  data: Readonly<Record<string, unknown>>,
): string | null {
  let id = '';
  let separator = '';
  for (const path of by) {
    const part = (valueAtPath(data, path) ?? null) as string | number | null;
    if (part === null) return null;
    id += `${separator}${part}`;
    separator = '/';
  }
  return id;
}

export function describeMissingTarget({ kind, id, by }: ReferenceTarget): string {
  const target = id.length > DEFAULT_API_LIMITS.keyBytesMax ? `that ${kind}` : `${kind} ${id}`;
  const fields = by.length === 1 ? by.join() : `the fields ${by.join(', ')} together`;
  return `${fields} must name an existing ${kind}, but ${target} does not exist or is being deleted`;
}
