// Asks the parser of declarations what is allowed, so that the conversion has no rules of its own.
import { MetadError, type FieldError } from '@metad/contract';
import { BUILT_IN_DECLARATIONS, type KindDeclaration } from '@metad/kinds';
import { parseNewKindDeclaration } from '@metad/kinds/rules';
import type { DraftField, DraftKind } from './draft.js';

/**
 * Returns the first errors that `metactl kind apply` would report for a draft declaration, in a
 * cluster that already has the custom kinds `others`.
 */
export function declarationErrors(
  draft: DraftKind,
  others: readonly KindDeclaration[] = [],
): readonly FieldError[] {
  try {
    parseNewKindDeclaration(draft, [...BUILT_IN_DECLARATIONS, ...others]);
    return [];
  } catch (error) {
    const faults = error instanceof MetadError ? error.details['faults'] : undefined;
    if (!Array.isArray(faults)) throw error;
    return faults as readonly FieldError[];
  }
}

/** The smallest valid declaration. Adding one part to it shows whether that part is valid. */
export const PROBE: DraftKind = { kind: 'probe', about: 'Probe', key: ['probeKey'], fields: {} };

export const fieldDeclarationErrors = (field: DraftField): readonly FieldError[] =>
  declarationErrors({ ...PROBE, fields: { field } });

const checkedNames = new Map<string, boolean>();

export function isFieldNameAllowed(name: string, isTopLevel: boolean): boolean {
  // The parser skips a property with this name instead of rejecting it.
  if (name === '__proto__') return false;
  const cacheKey = `${isTopLevel} ${name}`;
  const known = checkedNames.get(cacheKey);
  if (known !== undefined) return known;
  const fields = { [name]: { type: 'json' } };
  const wrapped = isTopLevel ? fields : { field: { type: 'object', fields } };
  const isAllowed = declarationErrors({ ...PROBE, fields: wrapped }).length === 0;
  checkedNames.set(cacheKey, isAllowed);
  return isAllowed;
}
