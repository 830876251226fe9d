import { isJsonEqual } from '@metad/eventsourcing';
import type { ReferenceDeclaration, KindDeclaration } from '@metad/kinds';
import {
  ActiveKinds,
  canSyncClaims,
  changesUniqueInNamespace,
  constraintName,
  convertsRecords,
  createFieldDefaultsApplier,
  findRecomputedFields,
  findSharedNames,
  immutablePropertyErrors,
  isInFinalRewrite,
  isStricterKindDeclaration,
  managedNameErrors,
  referenceTargetErrors,
  replacesDefault,
  unknownRemainderErrors,
  usesManagedFields,
  withoutRemovedDefaults,
  type AppliedKind,
  type AppliedKindSet,
  type KindDefinition,
  type KindRegistry,
  type UniqueConstraint,
} from '@metad/kinds/rules';
import {
  checkConvertedSize,
  findConstraintViolations,
  findOutdatedRecords,
  findUnconvertedRecords,
  managedFieldViolation,
  otherKindsWithRemainders,
  PartitionStateMachine,
  withoutChange,
  layoutViolation,
  type NamespaceLayout,
} from '@metad/state-machine';
import type { PartitionId } from '@metad/foundation';
import type { SnapshotStore } from '@metad/raft';
import { RestoreRefused } from './restore-time.js';
import {
  constraintsOf,
  hasAllClaims,
  hasSyncedClaims,
  isInEffectEverywhere,
  restoreConstraints,
  type RestoredVersions,
} from './restored-constraints.js';
import {
  needsDroppedField,
  skipsConversion,
  withoutDroppedFields,
} from './restored-conversions.js';
import {
  hasAllTargets,
  movedReferencesOf,
  restoreReferences,
  withoutUsesThrough,
} from './restored-references.js';

const CANCELLED = {
  reason: 'the cluster was restored to a time at which this change had not finished',
  records: [],
  count: 0,
};

/**
 * Thrown when no declaration of a kind fits the records of all restored partitions. The restore
 * must start again, and stop every log before the change of kinds with this generation.
 */
class KindsConflict extends Error {
  constructor(readonly generation: number) {
    super(`the restored partitions disagree about the kinds of generation ${generation}`);
  }
}

/**
 * Runs a restore, and repeats it with earlier cutoffs until the partitions agree about the kinds.
 * `restore` receives the highest generation of the kinds that it may apply, or null for no limit.
 */
export async function retryUntilKindsAgree<Result extends { readonly notes: readonly string[] }>(
  restore: (generationMax: number | null) => Promise<Result>,
): Promise<Result> {
  for (let generationMax: number | null = null; ;) {
    try {
      const result = await restore(generationMax);
      if (generationMax === null) return result;
      const note =
        'a change to a kind conflicted with the records of another partition, so each partition was restored only up to that change; later commands are missing';
      return { ...result, notes: [...result.notes, note] };
    } catch (error) {
      if (!(error instanceof KindsConflict)) throw error;
      // A snapshot at the start of the backup already contains the change.
      if (generationMax !== null && error.generation > generationMax) {
        throw new RestoreRefused(
          'a kind was being changed at the requested time, and the backup does not reach back to the start of that change: choose a later time',
        );
      }
      generationMax = error.generation - 1;
    }
  }
}

/** A restored partition that has records of a kind, with the declaration that it applied last. */
interface Holder {
  readonly partition: PartitionId;
  readonly kinds: ActiveKinds;
  readonly declared: AppliedKind;
  readonly level: number;
}

/**
 * Chooses the applied kinds of a restored cluster so that every restored record stays valid.
 *
 * A change to a kind spans all partitions, but each log is cut by its own leader's clock, or ends
 * where its surviving copy ends. One partition can therefore have finished a change while another
 * still has records that the change deletes or forbids. The records take precedence:
 *
 * - A pending change is cancelled, so that the restored cluster does not go on to delete records.
 * - A finished change is reverted if some partition has records that do not fit it.
 * - A kind whose records have outdated managed, computed or dropped fields repeats the last step of
 *   a change, in which the restored cluster rewrites them.
 * - A unique constraint that only some partitions have reached is checked against the claims. If one
 *   is missing, a change that moved the constraint is reverted, or else the constraint is removed.
 * - A reference that only some partitions have reached is removed, unless it replaces another one
 *   and all its targets exist; see `restoreReferences`. What it consumes is removed with it.
 * - If no declaration fits all records, `resolve` throws; see `retryUntilKindsAgree`.
 */
export class RestoredKindsResolver {
  /** Messages that tell the operator which changes the restore has cancelled. */
  readonly notes: string[] = [];
  private newest: AppliedKindSet;
  private readonly holders = new Map<string, Holder[]>();
  private readonly partitions = new Map<PartitionId, ActiveKinds>();

  constructor(
    system: AppliedKindSet,
    private readonly builtIn: KindRegistry,
    /** The store to which the restore writes each partition's snapshot. */
    private readonly snapshots: SnapshotStore,
    private readonly layout: NamespaceLayout = { isGathered: () => false },
  ) {
    this.newest = system;
  }

  /** Records the kinds of a restored user partition. */
  add(partition: PartitionId, { kinds, records, level }: PartitionStateMachine): void {
    if (kinds.generation > this.newest.generation) this.newest = kinds;
    this.partitions.set(partition, kinds);
    for (const declared of kinds.applied) {
      const [record] = records.records(declared.kind);
      if (record === undefined) continue;
      const holders = this.holders.get(declared.kind) ?? [];
      holders.push({ partition, kinds, declared, level });
      this.holders.set(declared.kind, holders);
    }
  }

  /** Returns the kinds of the restored cluster. Call it after all partitions have been added. */
  async resolve(): Promise<AppliedKindSet> {
    const kinds = await this.withRestoredConstraints(await this.chooseAll());
    if (kinds !== this.newest && !this.hasValidReferences(kinds))
      throw new KindsConflict(this.newest.generation);
    const outdated = await this.findKindsToRewrite(kinds);
    for (const one of kinds.applied)
      if (!isJsonEqual(this.findFieldsToRecompute(kinds, one), one.recomputing))
        outdated.add(one.kind);
    if (outdated.size === 0) return kinds;
    const generation = kinds.generation + 1;
    const applied = kinds.applied.map((one) => {
      // The last step of a rejected change would rewrite nothing.
      const { refused: _refused, ...accepted } = one;
      if (!outdated.has(one.kind)) return one;
      const recomputing = this.findFieldsToRecompute(kinds, one);
      return { ...accepted, generation, next: one.written, ...(recomputing && { recomputing }) };
    });
    return this.kindSetOf(generation, applied);
  }

  /** Returns the computed fields that some restored records have from another expression, if any. */
  private findFieldsToRecompute(kinds: AppliedKindSet, chosen: AppliedKind): string[] | undefined {
    const names = (this.holders.get(chosen.kind) ?? []).flatMap(
      (holder) => outdatedComputationsOf(holder, this.parse(kinds, chosen.kind)) ?? [],
    );
    const all = [...new Set([...(chosen.recomputing ?? []), ...names])];
    return all.length === 0 ? undefined : all;
  }

  private async withRestoredConstraints(chosen: AppliedKindSet): Promise<AppliedKindSet> {
    const generation = chosen.generation + 1;
    const applied: AppliedKind[] = [];
    for (const one of chosen.applied) {
      const versions = this.versionsOf(one);
      const unique = restoreConstraints(
        one,
        versions,
        await this.intactConstraintsOf(one),
        generation,
      );
      const checked: ReferenceDeclaration[] = [];
      for (const moved of movedReferencesOf(one, versions))
        if (await hasAllTargets(this.loadAll(), one.kind, moved)) checked.push(moved);
      const { kind: referring, removed } = restoreReferences(
        unique.kind,
        versions,
        checked,
        generation,
      );
      const uses = removed.length > 0 ? this.parse(chosen, one.kind).uses : [];
      const { kind, removed: removedUses } = withoutUsesThrough(referring, removed, uses);
      const constraints = [
        ...unique.removed.map((fields) => `uniqueInNamespace [${fields.join(', ')}]`),
        ...removed.map(({ kind, by }) => `the reference to ${kind} by [${by.join(', ')}]`),
        ...removedUses.map((name) => `consumes ${name}`),
      ];
      for (const constraint of constraints) {
        this.notes.push(
          `${constraint} of kind ${one.kind} was not in effect in every partition at that time and was removed; apply the kind again if you still want it`,
        );
      }
      applied.push(kind);
    }
    const isSame = applied.every((one, at) => one === chosen.applied[at]);
    return isSame ? chosen : this.kindSetOf(generation, applied);
  }

  private parse(kinds: AppliedKindSet, name: string): KindDeclaration {
    const { registry } = ActiveKinds.only(this.builtIn).following(kinds);
    return (registry.kind(name) as KindDefinition).declaration;
  }

  /** Returns the unique constraints of a declaration for which every restored value has its claim. */
  private async intactConstraintsOf(declared: AppliedKind): Promise<UniqueConstraint[]> {
    const versions = this.versionsOf(declared);
    const intact: UniqueConstraint[] = [];
    for (const fields of constraintsOf(declared)) {
      if (
        isInEffectEverywhere(constraintName(fields), versions) ||
        (await hasAllClaims(this.loadAll(), declared.kind, fields))
      )
        intact.push(fields);
    }
    return intact;
  }

  /** Returns false if a target kind was reverted to a declaration with a TTL or without a remainder. */
  private hasValidReferences(kinds: AppliedKindSet): boolean {
    const { declarations } = ActiveKinds.only(this.builtIn).following(kinds);
    return declarations.every((one) => referenceTargetErrors(one, declarations).length === 0);
  }

  private versionsOf({ kind, since }: AppliedKind): RestoredVersions {
    const partitions = [...this.partitions.values()];
    return {
      all: [this.newest, ...partitions].flatMap(({ applied }) =>
        applied.filter((one) => one.kind === kind && one.since === since),
      ),
      latest: this.newest.applied.find((one) => one.kind === kind && one.since === since),
      withRecords: (this.holders.get(kind) ?? []).map(({ declared }) => declared),
      reachedGeneration: Math.min(...partitions.map(({ generation }) => generation)),
    };
  }

  private kindSetOf(generation: number, applied: readonly AppliedKind[]): AppliedKindSet {
    const { removedWithoutHistory } = this.newest;
    return { generation, applied, ...(removedWithoutHistory && { removedWithoutHistory }) };
  }

  /**
   * Returns the kinds whose last step must be repeated for all records to be up to date.
   * Throws if the chosen declarations, each of which fits by itself, overcommit a record together.
   */
  private async findKindsToRewrite(chosen: AppliedKindSet): Promise<Set<string>> {
    const names = new Set<string>();
    for (const [partition, before] of this.partitions) {
      const { registry } = before.following(chosen);
      const hasDerivedFields = (name: string): boolean =>
        [before.registry.kind(name), registry.kind(name)].some(
          (one) => one && (usesManagedFields(one.declaration) || convertsRecords(one.declaration)),
        );
      const mayBeOutdated = [...before.applied, ...chosen.applied].some(
        ({ kind }) =>
          hasDerivedFields(kind) ||
          otherKindsWithRemainders(before.registry, { kind }).length > 0 ||
          hasDerivedFields(before.registry.kind(kind)?.declaration.parent?.kind ?? kind),
      );
      if (registry === before.registry || !mayBeOutdated) continue;
      const { records } = await this.load(partition);
      records.setKinds(registry);
      for (const kind of registry.kinds.filter((one) => hasDerivedFields(one.kind))) {
        if (violatesManagedFields(records, kind)) throw new KindsConflict(this.newest.generation);
        const own = chosen.applied.find((one) => one.kind === kind.kind);
        const scans = [findOutdatedRecords, findUnconvertedRecords];
        if (own !== undefined) scans.push(findConstraintViolations);
        if (!scans.some((scan) => findsAny(scan(records, kind)))) continue;
        // A compiled-in kind never changes, so the last step of another kind's change corrects its remainders.
        const isChild = (one: AppliedKind): boolean =>
          registry.kind(one.kind)?.declaration.parent?.kind === kind.kind;
        const rewriter =
          own ??
          chosen.applied.find(isChild) ??
          chosen.applied.find((one) => otherKindsWithRemainders(registry, one).includes(kind));
        if (rewriter === undefined) throw new KindsConflict(this.newest.generation);
        names.add(rewriter.kind);
      }
    }
    return names;
  }

  private async chooseAll(): Promise<AppliedKindSet> {
    const { newest } = this;
    // Partitions adopt a declaration only if its generation is higher than their own.
    const generation = newest.generation + 1;
    const chosen = new Map(newest.applied.map((one) => [one.kind, one]));
    for (const [kind, holders] of this.holders) {
      chosen.set(kind, await this.choose(chosen.get(kind), holders));
    }
    const applied = [...chosen.values()]
      .sort((a, b) => a.since - b.since)
      .map((one): AppliedKind => {
        const { kind, written, next } = one;
        const isLastStep = isInFinalRewrite(one);
        if (newest.applied.includes(one) && (next === undefined || isLastStep)) return one;
        const wanted = newest.applied.find((other) => other.kind === kind);
        const isKept =
          isLastStep && wanted?.next === undefined && isJsonEqual(wanted?.written, written);
        if (!isKept)
          this.notes.push(
            `a change to kind ${kind} had not finished at that time and was cancelled; repeat it if you still want it`,
          );
        // The last step of a change only rewrites records to match `written`, so it is resumed.
        return isLastStep
          ? { ...one, generation }
          : { ...withoutChange(one, generation), refused: CANCELLED };
      });
    if (applied.every((one) => newest.applied.includes(one))) return newest;
    const kinds = this.kindSetOf(generation, applied);
    if (!this.isCoherent(kinds)) throw new KindsConflict(newest.generation);
    return kinds;
  }

  /**
   * Returns the newest declaration of a kind that fits the records of all its holders. If claims
   * are missing for one of its unique constraints, prefers an older declaration that has a
   * different constraint with all its claims.
   */
  private async choose(
    newest: AppliedKind | undefined,
    holders: readonly Holder[],
  ): Promise<AppliedKind> {
    if (newest !== undefined && holders.some(({ declared }) => declared.since !== newest.since)) {
      // The kind was removed and created again, and records of the removed kind remain.
      throw new KindsConflict(newest.since);
    }
    const older = new Map(holders.map(({ declared }) => [declared.generation, declared]));
    if (newest !== undefined) older.set(newest.generation, newest);
    let first: AppliedKind | null = null;
    for (const candidate of [...older.values()].sort((a, b) => b.generation - a.generation)) {
      if (first !== null && !hasOtherConstraint(candidate, first)) continue;
      if (!(await this.fitsAll(candidate, holders))) continue;
      const intact = await this.intactConstraintsOf(candidate);
      if (intact.length === constraintsOf(candidate).length) return candidate;
      first ??= candidate;
    }
    if (first !== null) return first;
    throw new KindsConflict((newest ?? this.newest).generation);
  }

  private async fitsAll(candidate: AppliedKind, holders: readonly Holder[]): Promise<boolean> {
    for (const holder of holders) if (!(await this.fits(candidate, holder))) return false;
    return true;
  }

  /** Returns true if a partition's records of a kind are valid under the candidate declaration. */
  private async fits(candidate: AppliedKind, holder: Holder): Promise<boolean> {
    const { partition, kinds, declared } = holder;
    if (candidate.generation === declared.generation) return true;
    if (candidate.since !== declared.since) return false;
    const { kind, written, since } = declared;
    const generation = kinds.generation + 1;
    const pending = { kind, written, since, generation, next: candidate.written, claiming: [] };
    const compileWith = (change: AppliedKind): KindRegistry | null => {
      const applied = kinds.applied.map((one) => (one === declared ? change : one));
      return compile(kinds, { generation, applied });
    };
    const wanted = compileWith(pending)?.kind(kind)?.next?.declaration;
    const recomputing = wanted && outdatedComputationsOf(holder, wanted);
    const registry = compileWith({ ...pending, ...(recomputing && { recomputing }) });
    const definition = registry?.kind(kind);
    if (!registry || !definition?.next) return false;
    const [before, after] = [definition.declaration, definition.next.declaration];
    if (managedNameErrors(before, after).length > 0) return false;
    const syncsClaims = [candidate, declared].some(hasSyncedClaims) && canSyncClaims(before, after);
    if (changesUniqueInNamespace(before, after) && !syncsClaims) return false;
    // An expiry would leave the record's claims behind.
    if (after.ttl !== undefined && (declared.claiming ?? declared.releasing)) return false;
    if (candidate.generation < declared.generation && needsDroppedField(after, before))
      return false;
    const mayReject =
      isInFinalRewrite(declared) ||
      isStricterKindDeclaration(before, after) ||
      immutablePropertyErrors(before, after).length > 0;
    if (!mayReject) return true;
    const machine = await this.load(partition);
    machine.records.setKinds(registry);
    for (const record of machine.records.records(kind))
      if (layoutViolation(after, record, this.layout) !== null) return false;
    const affected = [definition, ...otherKindsWithRemainders(registry, definition)];
    if (affected.some((one) => violatesManagedFields(machine.records, one))) return false;
    return recordsFit(machine, definition, after, isJsonEqual(declared.next, candidate.written));
  }

  /** Loads the restored partitions one at a time. */
  private async *loadAll(): AsyncGenerator<PartitionStateMachine> {
    for (const partition of this.partitions.keys()) yield await this.load(partition);
  }

  /** Loads a restored partition again, because a restore keeps only one of them in memory. */
  private async load(partition: PartitionId): Promise<PartitionStateMachine> {
    const { builtIn: registry, snapshots } = this;
    const machine = new PartitionStateMachine({ partition, registry, sink: () => undefined });
    const stored = snapshots.latest(partition);
    if (stored === null) throw new Error(`partition ${partition} has not been restored yet`);
    await machine.restore(stored.meta, snapshots.read(partition, stored.meta.index));
    return machine;
  }

  /**
   * Returns true if declarations from different generations can be used together: they share no
   * name that the newest ones did not share, and every child kind has a parent kind whose records do
   * not expire, and required ancestors with the remainders that the child consumes.
   */
  private isCoherent(kinds: AppliedKindSet): boolean {
    const registry = compile(ActiveKinds.only(this.builtIn), kinds);
    if (registry === null) return false;
    const declarations = registry.kinds.map(({ declaration }) => declaration);
    const known = findSharedNames(
      ActiveKinds.only(this.builtIn).following(this.newest).declarations,
    );
    if (findSharedNames(declarations).some(({ name }) => !known.some((one) => one.name === name)))
      return false;
    return kinds.applied.every(({ kind }) => {
      const child = registry.kind(kind)?.declaration;
      const parent = child?.parent && registry.kind(child.parent.kind)?.declaration;
      if (child === undefined || parent === undefined) return true;
      return parent.ttl === undefined && unknownRemainderErrors(child, declarations).length === 0;
    });
  }
}

/** Returns the fields that a partition's records must compute again to fit `wanted`, if any. */
function outdatedComputationsOf(
  { kinds, declared, level }: Holder,
  wanted: KindDeclaration,
): string[] | undefined {
  const { declaration } = kinds.registry.kind(declared.kind) as KindDefinition;
  const unfinished = isInFinalRewrite(declared) ? (declared.recomputing ?? []) : [];
  const changed = findRecomputedFields(declaration, wanted, level) ?? [];
  const names = [...new Set([...unfinished, ...changed])];
  return names.length === 0 ? undefined : names;
}

function hasOtherConstraint(kind: AppliedKind, other: AppliedKind): boolean {
  const known = constraintsOf(other).map(constraintName);
  return constraintsOf(kind).some((fields) => !known.includes(constraintName(fields)));
}

/**
 * A restore skips the check of a change, so a record must not depend on a default that `after`
 * replaces, nor store a field that `after` removes without listing it in `dropped`.
 */
function recordsFit(
  { records, settings, level }: PartitionStateMachine,
  kind: KindDefinition,
  after: KindDefinition['declaration'],
  isNextChange: boolean,
): boolean {
  const before = kind.declaration;
  const withDefaults = replacesDefault(before, after) ? createFieldDefaultsApplier(before) : null;
  for (const record of records.records(kind.kind)) {
    const { value } = record;
    if (records.checkConstraints(record, false, { level }) !== null) return false;
    if (checkConvertedSize(kind, record, settings.recordBytesMax) !== null) return false;
    if (skipsConversion(value, before, after, isNextChange)) return false;
    if (withDefaults !== null && withDefaults(value) !== value) return false;
    const kept = withoutDroppedFields(value, after);
    if (!isJsonEqual(withoutRemovedDefaults(kept, before, after), kept)) return false;
  }
  return true;
}

function violatesManagedFields(
  records: PartitionStateMachine['records'],
  kind: KindDefinition,
): boolean {
  for (const record of records.records(kind.kind)) {
    if (managedFieldViolation(records, kind, record) !== null) return true;
  }
  return false;
}

function findsAny(scan: Iterable<object | null>): boolean {
  for (const found of scan) if (found !== null) return true;
  return false;
}

/** Returns the registry of `kinds`, or null if one of the declarations is invalid among the others. */
function compile(base: ActiveKinds, kinds: AppliedKindSet): KindRegistry | null {
  try {
    return base.following(kinds).registry;
  } catch {
    return null;
  }
}
