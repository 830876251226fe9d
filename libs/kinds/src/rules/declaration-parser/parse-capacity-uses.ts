// Resolves the names in `consumes`. A prefix names an ancestor, or else one reference. Ancestors come
// first, because declarations could name only them before references could be named.
import { invalidArgumentError, type FieldError } from '@metad/contract';
import type {
  CapacityUse,
  FieldDeclaration,
  KindDeclaration,
  ReferenceDeclaration,
} from '../../declaration.js';
import {
  ancestorsOf,
  ancestorUseOf,
  capacityUsesOf,
  describeUse,
  parseRemainderName,
  pathOfUse,
  usesOfAncestors,
} from '../capacity-fields.js';
import { referencePrefix } from '../references/reference-names.js';

type Names = string | readonly string[];

/**
 * Derives `uses` and `ancestors` of a kind whose fields still have `consumes` as it was submitted. Keys
 * and parents never change, so no change of another kind outdates them. Throws INVALID_ARGUMENT.
 */
export function withCapacityUses(
  kind: KindDeclaration,
  namesOfKind: Names = [],
  others: readonly KindDeclaration[] = [],
): KindDeclaration {
  const lineage = ancestorsOf(kind, others);
  const errors: FieldError[] = [];
  const resolve = (names: Names, source: Pick<CapacityUse, 'field'>): CapacityUse[] =>
    [names].flat().map((name) => {
      const [reference, ambiguous] = referencesNamedBy(name, kind, lineage);
      if (reference === undefined) return { ...source, ...ancestorUseOf(name, lineage) };
      const prefix = referencePrefix(reference);
      if (ambiguous !== undefined) {
        const reason = `${prefix} names several references; tell them apart with "as"`;
        errors.push({ field: pathOfUse(source), reason });
      }
      const { remainder } = parseRemainderName(name);
      return { ...source, kind: reference.kind, by: reference.by, remainder, reference: prefix };
    });
  const uses = resolve(namesOfKind, {});
  const fields = Object.entries(kind.fields).map(([field, declared]) => {
    const { consumes, ...plain } = declared as FieldDeclaration & { consumes?: Names };
    const own = resolve(consumes ?? [], { field });
    const staysInField = !Array.isArray(consumes) && own[0]?.reference === undefined;
    if (!staysInField) uses.push(...own);
    return [field, staysInField ? declared : plain] as const;
  });
  const parsed = { ...kind, fields: Object.fromEntries(fields), ...(uses.length > 0 && { uses }) };
  errors.push(...repeatedUseErrors(parsed), ...missingParentErrors(parsed));
  if (errors.length > 0) throw invalidArgumentError(errors);
  const consumed = usesOfAncestors(parsed).map((use) => use.kind);
  const ancestors = lineage.filter(
    (_, at) => at > 0 && lineage.slice(at).some((one) => consumed.includes(one.kind)),
  );
  return ancestors.length > 0 ? { ...parsed, ancestors } : parsed;
}

function referencesNamedBy(
  name: string,
  { references = [] }: KindDeclaration,
  lineage: readonly ReferenceDeclaration[],
): ReferenceDeclaration[] {
  const { prefix } = parseRemainderName(name);
  if (lineage.some(({ kind }) => kind === prefix)) return [];
  return references.filter((one) => referencePrefix(one) === prefix);
}

function repeatedUseErrors(kind: KindDeclaration): FieldError[] {
  const texts = capacityUsesOf(kind).map((use) => describeUse(use, kind));
  return capacityUsesOf(kind)
    .filter((use, at) => texts.indexOf(describeUse(use, kind)) < at)
    .map((use) => ({ field: pathOfUse(use), reason: `names ${use.remainder} twice` }));
}

function missingParentErrors(kind: KindDeclaration): FieldError[] {
  if (kind.parent?.required === true) return [];
  return usesOfAncestors(kind).map((use) => ({
    field: pathOfUse(use),
    reason:
      use.kind === kind.parent?.kind
        ? 'needs a parent with required: true'
        : `needs a parent with required: true, or a reference; ${referenceAdvice(kind, use)}`,
  }));
}

/** Says how to consume a remainder of a record that is no ancestor. */
export function referenceAdvice(
  { references = [] }: KindDeclaration,
  { kind, remainder }: CapacityUse,
): string {
  const names = references
    .filter((one) => kind === '' || one.kind === kind)
    .map((one) => `${referencePrefix(one)}.${remainder}`);
  if (names.length > 0) return `write ${[...new Set(names)].join(' or ')}`;
  const target = kind || '<kind>';
  return `to consume ${target}.${remainder}, add { kind: ${target}, by: [<field>] } to references`;
}
