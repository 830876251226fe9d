import { isBeingDeleted, type ReferenceDeclaration, type CapacityUse } from '@metad/kinds';
import {
  referenceName,
  targetIdOf,
  type AppliedKind,
  type AppliedKindSet,
  type RawKindDeclaration,
  consumedNameOf,
} from '@metad/kinds/rules';
import type { PartitionStateMachine } from '@metad/state-machine';
import type { RestoredVersions } from './restored-constraints.js';

const referencesOf = (kind: AppliedKind | undefined): ReferenceDeclaration[] =>
  (kind?.written['references'] ?? []) as ReferenceDeclaration[];

/**
 * Returns the references of the chosen declaration that have moved: some partition still has an
 * older reference to the same kind, which the chosen declaration lacks.
 */
export function movedReferencesOf(
  chosen: AppliedKind,
  { all }: RestoredVersions,
): ReferenceDeclaration[] {
  const names = referencesOf(chosen).map(referenceName);
  const replaced = all.flatMap(referencesOf).filter((one) => !names.includes(referenceName(one)));
  return referencesOf(chosen).filter(({ kind }) => replaced.some((one) => one.kind === kind));
}

/** Returns true if the target of every record of a kind exists and is not being deleted. */
export async function hasAllTargets(
  partitions: AsyncIterable<PartitionStateMachine>,
  kind: string,
  reference: ReferenceDeclaration,
): Promise<boolean> {
  const [wanted, live] = [new Set<string>(), new Set<string>()];
  for await (const { records, kinds } of partitions) {
    const target = kinds.registry.kind(reference.kind)?.declaration;
    for (const { namespace, key, value } of records.records(reference.kind))
      if (target && !isBeingDeleted(target, value)) live.add(`${namespace}/${key}`);
    for (const { namespace, value } of records.records(kind)) {
      const id = targetIdOf(reference, value);
      if (id !== null) wanted.add(`${namespace}/${id}`);
    }
  }
  return [...wanted].every((name) => live.has(name));
}

/**
 * Removes the references of the chosen declaration whose targets may be missing. A partition that has
 * seen the removal of a reference or of its kind deletes targets freely, and one that has not reached
 * an added reference may lack its targets. The references in `checked` have all their targets, and
 * are kept. Returns `chosen` itself if every reference is kept.
 */
export function restoreReferences(
  chosen: AppliedKind,
  { latest, reachedGeneration }: RestoredVersions,
  checked: readonly ReferenceDeclaration[],
  generation: number,
): { readonly kind: AppliedKind; readonly removed: readonly ReferenceDeclaration[] } {
  const isKept = (name: string): boolean =>
    checked.map(referenceName).includes(name) ||
    (referencesOf(latest).map(referenceName).includes(name) &&
      (latest?.referencesSince?.[name] ?? 0) <= reachedGeneration);
  const removed = referencesOf(chosen).filter((one) => !isKept(referenceName(one)));
  if (removed.length === 0) return { kind: chosen, removed };
  const references = referencesOf(chosen).filter((one) => !removed.includes(one));
  const { references: _declared, ...rest } = chosen.written;
  const written = { ...rest, ...(references.length > 0 && { references }) };
  const referencesSince = Object.fromEntries(
    Object.entries(chosen.referencesSince ?? {}).filter(([name]) => isKept(name)),
  );
  const lastStep = chosen.next && { next: written };
  return { kind: { ...chosen, generation, written, referencesSince, ...lastStep }, removed };
}

/** Removes from `consumes` the names that lead through removed references, and returns those names. */
export function withoutUsesThrough(
  kind: AppliedKind,
  references: readonly ReferenceDeclaration[],
  uses: readonly CapacityUse[] = [],
): { readonly kind: AppliedKind; readonly removed: readonly string[] } {
  const removed = uses
    .filter((use) => use.reference && references.map(referenceName).includes(referenceName(use)))
    .map(consumedNameOf);
  if (removed.length === 0) return { kind, removed };
  const without = ({ consumes = [], ...rest }: RawKindDeclaration): RawKindDeclaration => {
    if (typeof consumes === 'string')
      return removed.includes(consumes) ? rest : { ...rest, consumes };
    const kept = (consumes as string[]).filter((name) => !removed.includes(name));
    return kept.length > 0 ? { ...rest, consumes: kept } : rest;
  };
  const fields = Object.entries(
    (kind.written['fields'] ?? {}) as Record<string, RawKindDeclaration>,
  );
  const written = {
    ...without(kind.written),
    fields: Object.fromEntries(fields.map(([name, field]) => [name, without(field)])),
  };
  const lastStep = kind.next && { next: written };
  return { kind: { ...kind, written, ...lastStep }, removed: [...new Set(removed)] };
}

/** Returns the warnings of `--keep-partial-transactions`, which can keep a referrer without its target. */
export const describeUncheckedReferences = ({ applied }: AppliedKindSet): string[] =>
  applied
    .filter((one) => referencesOf(one).length > 0)
    .map(
      ({ kind }) =>
        `records of kind ${kind} may refer to missing targets; list them with metactl kind diff --records`,
    );
