import type { KindDeclaration, ReferenceDeclaration } from '../../declaration.js';

type Referring = Pick<KindDeclaration, 'references'>;

/** Identifies a reference within its kind. Parts and `AppliedKind.referencesSince` store the name. */
export const referenceName = ({ kind, by }: ReferenceDeclaration): string =>
  `${kind}(${by.join()})`;

/** Returns the name by which `consumes` refers to the target of a reference. */
export const referencePrefix = ({ kind, as }: ReferenceDeclaration): string => as ?? kind;

/** Returns the references that `kind` has and `other` lacks. */
export const referencesOnlyIn = (kind: Referring, other: Referring): ReferenceDeclaration[] =>
  (kind.references ?? []).filter(
    (reference) => !other.references?.map(referenceName).includes(referenceName(reference)),
  );

export const changesReferences = (before: Referring, after: Referring): boolean =>
  referencesOnlyIn(before, after).length + referencesOnlyIn(after, before).length > 0;
