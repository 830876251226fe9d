import { defineKind, type KindDeclaration } from '../declaration.js';
import { buildKindDefinition } from './define-kind.js';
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

/** Names a kind's `uniqueInNamespace` constraints in a fixed order. Fingerprints store the names. */
export const namespaceConstraintNames = ({ uniqueInNamespace = [] }: KindDeclaration): string[] =>
  uniqueInNamespace.map((fields) => fields.join(' ')).sort();

/** Claims are never computed for existing records, so such a change needs a kind without records. */
export const changesUniqueInNamespace = (
  before: KindDeclaration,
  after: KindDeclaration,
): boolean => namespaceConstraintNames(before).join() !== namespaceConstraintNames(after).join();
