import {
  CLAIM_KIND,
  constraintName,
  type AppliedKind,
  type UniqueConstraint,
} from '@metad/kinds/rules';
import { claimsOfRecord, type PartitionStateMachine } from '@metad/state-machine';

/** What the restored partitions know of one kind. */
export interface RestoredVersions {
  /** The version that each partition, including partition 0, applied last. */
  readonly all: readonly AppliedKind[];
  /** The version in the newest set of kinds, or undefined if that set has removed the kind. */
  readonly latest: AppliedKind | undefined;
  /** The versions of the partitions that have records of the kind. */
  readonly withRecords: readonly AppliedKind[];
  /** The generation of the kinds that every user partition has reached. */
  readonly reachedGeneration: number;
}

interface RestoredConstraints {
  readonly kind: AppliedKind;
  /** The constraints of the chosen declaration that the restore has removed. */
  readonly removed: readonly UniqueConstraint[];
}

export const constraintsOf = ({ written }: AppliedKind): UniqueConstraint[] =>
  ((written['uniqueInNamespace'] ?? []) as (string | string[])[]).map((names) => [names].flat());

/** Returns true if a kind's constraints are changing, or have changed, by the rules of level 5. */
export const hasSyncedClaims = ({ claiming, releasing, constraintsSince }: AppliedKind): boolean =>
  (claiming ?? releasing ?? constraintsSince) !== undefined;

/**
 * Returns true if the restored declarations prove that every value of a constraint has its claim,
 * so that the records need not be read.
 */
export function isInEffectEverywhere(
  name: string,
  { all, withRecords, reachedGeneration }: RestoredVersions,
): boolean {
  if (!all.some(hasSyncedClaims)) return true;
  const newest = newestOf(all);
  return (
    (newest.constraintsSince?.[name] ?? 0) <= reachedGeneration &&
    [newest, ...withRecords].every((one) => constraintsOf(one).map(constraintName).includes(name))
  );
}

const newestOf = (versions: readonly AppliedKind[]): AppliedKind =>
  versions.reduce((a, b) => (b.generation > a.generation ? b : a));

/** Returns true if each value of a constraint belongs to one record, which holds its claim. */
export async function hasAllClaims(
  partitions: AsyncIterable<PartitionStateMachine>,
  kind: string,
  fields: UniqueConstraint,
): Promise<boolean> {
  const [wanted, held] = [new Map<string, unknown>(), new Map<string, unknown>()];
  for await (const { records } of partitions) {
    for (const { key, value } of records.records(CLAIM_KIND.kind)) held.set(key, value['holder']);
    for (const record of records.records(kind)) {
      for (const { id, holder } of claimsOfRecord(record, [fields])) {
        if (wanted.has(id)) return false;
        wanted.set(id, holder);
      }
    }
  }
  // A claim from before feature level 5 names no holder.
  return [...wanted].every(([id, holder]) => held.has(id) && (held.get(id) ?? holder) === holder);
}

/**
 * Reduces `uniqueInNamespace` of the chosen declaration to `intact`, the constraints for which every
 * restored value has its claim. The kind gets a last step in `generation` that releases all other claims.
 * Returns `chosen` itself if there can be none.
 */
export function restoreConstraints(
  chosen: AppliedKind,
  { all }: RestoredVersions,
  intact: readonly UniqueConstraint[],
  generation: number,
): RestoredConstraints {
  if (!all.some(hasSyncedClaims)) return { kind: chosen, removed: [] };
  const addedIn = new Map(Object.entries(newestOf(all).constraintsSince ?? {}));
  const isKept = (name: string): boolean => intact.map(constraintName).includes(name);
  const isLost = (fields: UniqueConstraint): boolean => !isKept(constraintName(fields));

  const lost = all
    .flatMap((one) => [...constraintsOf(one), ...(one.claiming ?? []), ...(one.releasing ?? [])])
    .filter(isLost);
  if (lost.length === 0) return { kind: chosen, removed: [] };
  const releasing = [...new Map(lost.map((fields) => [constraintName(fields), fields])).values()];
  const removed = constraintsOf(chosen).filter(isLost);
  const kept = constraintsOf(chosen).filter((fields) => !isLost(fields));
  const { uniqueInNamespace: _declared, ...rest } = chosen.written;
  const written =
    removed.length === 0
      ? chosen.written
      : { ...rest, ...(kept.length > 0 && { uniqueInNamespace: kept }) };
  const constraintsSince = Object.fromEntries([...addedIn].filter(([name]) => isKept(name)));
  return {
    kind: { ...chosen, generation, written, next: written, releasing, constraintsSince },
    removed,
  };
}
