// A change of a kind that alters the computation of a field gives the existing records new values. While
// that change is pending, the new declaration is marked with the names of such fields, and `convertRecord`
// computes them again. The check of the change, its rewrites and all other writes therefore agree.
// metactl marks a declaration with every field that was ever computed again, to convert past versions.
import type { KindDeclaration } from '../../declaration.js';

/** A symbol keeps the names out of every serialized declaration. */
const RECOMPUTED = Symbol('recomputedFields');
type MarkedKind = KindDeclaration & { readonly [RECOMPUTED]?: readonly string[] };

const NO_FIELDS: readonly string[] = [];

export const withRecomputedFields = (
  kind: KindDeclaration,
  names: readonly string[] | undefined,
): MarkedKind => (names === undefined ? kind : { ...kind, [RECOMPUTED]: names });

export const recomputedFieldsOf = (kind: MarkedKind): readonly string[] =>
  kind[RECOMPUTED] ?? NO_FIELDS;
