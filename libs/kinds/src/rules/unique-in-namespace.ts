import { defineKind, fieldDefaultValue, type KindDeclaration } from '../declaration.js';
import { fieldAtPath } from '../field-paths.js';
import { buildKindDefinition } from './build-kind-definition.js';
import type { KindDefinition } from './kind.js';

/**
 * The kind of claims. A claim exists while some record has a value of a `uniqueInNamespace`
 * constraint. No registry contains this kind, so no request can name it.
 */
export const CLAIM_KIND: KindDefinition = buildKindDefinition(
  defineKind({
    kind: '_unique',
    about: 'The unique values that are in use',
    key: ['digest'],
    partitionKey: '{digest}',
    fields: {},
    commands: {},
    events: { _ValueTaken: 'put', _ValueReleased: 'delete' },
  }),
);

/** The fields or paths of one entry of `uniqueInNamespace`. */
export type UniqueConstraint = readonly string[];

/** Fingerprints and `AppliedKind.constraintsSince` store this name. */
export const constraintName = (fields: UniqueConstraint): string => fields.join(' ');

/** Names a kind's `uniqueInNamespace` constraints in a fixed order. */
export const namespaceConstraintNames = ({ uniqueInNamespace = [] }: KindDeclaration): string[] =>
  uniqueInNamespace.map(constraintName).sort();

/** Returns the constraints that `kind` has and `other` lacks. */
export const constraintsOnlyIn = (
  kind: KindDeclaration,
  other: KindDeclaration,
): UniqueConstraint[] =>
  (kind.uniqueInNamespace ?? []).filter(
    (fields) => !namespaceConstraintNames(other).includes(constraintName(fields)),
  );

/** Returns true if the field at a path, or an object that contains it, has a default. */
export function hasDefaultAtPath(kind: Parameters<typeof fieldAtPath>[0], path: string): boolean {
  const field = fieldAtPath(kind, path);
  if (field !== undefined && fieldDefaultValue(field) !== null) return true;
  return path.includes('.') && hasDefaultAtPath(kind, path.slice(0, path.lastIndexOf('.')));
}

/**
 * Returns false if a change of constraints needs a kind without records. An expiry or a default
 * would bypass the claims, and the constraints of both declarations have claims during the change.
 */
export function canSyncClaims(before: KindDeclaration, after: KindDeclaration): boolean {
  const paths = [before, after].flatMap(({ uniqueInNamespace = [] }) => uniqueInNamespace.flat());
  return [before, after].every(
    (kind) => kind.ttl === undefined && !paths.some((path) => hasDefaultAtPath(kind, path)),
  );
}

export const changesUniqueInNamespace = (
  before: KindDeclaration,
  after: KindDeclaration,
): boolean => namespaceConstraintNames(before).join() !== namespaceConstraintNames(after).join();
