import type { StoredRecord } from '@metad/eventsourcing';
import type { KindDeclaration, ReferenceDeclaration } from '@metad/kinds';
import { referenceName, referencesOnlyIn, targetIdOf, type KindRegistry } from '@metad/kinds/rules';
import { NamespacedMap } from './namespaced-map.js';

/** The internal command that makes every replica count further records. No client can send it. */
export const COUNT_REFERENCES_COMMAND_NAME = '_CountReferences';
export const countedRecordsPerCommand = 256;

/** The rows of a record store. A record keeps its row for as long as it exists. */
interface Rows {
  /** Returns a number above the row of every record of a kind, which is 0 if there is no record. */
  end(kind: string): number;
  /** Returns null unless the row holds a record of the kind. */
  read(row: number, kind: string): StoredRecord | null;
}

/** Counts a partition's referrers of each target, for one reference of one kind. */
export class CountedReference {
  /** True during the check of the change that adds the reference. */
  isPending = true;
  private readonly counts = new NamespacedMap<number>();
  /** The part of `counts` whose referrers are descendants of their target. */
  private readonly descendantCounts = new NamespacedMap<number>();
  /** The records in the rows below this number have not been counted yet. */
  private uncountedRows: number;

  constructor(
    /** Identifies the reference among those of all kinds. */
    readonly name: string,
    readonly referringKind: string,
    readonly declaration: ReferenceDeclaration,
    /** Leads from a referrer to its ancestor of the target's kind, or is null if it has no such ancestor. */
    readonly toAncestor: ReferenceDeclaration | null,
    private readonly rows: Rows,
  ) {
    this.uncountedRows = rows.end(referringKind);
  }

  get isComplete(): boolean {
    return this.uncountedRows === 0;
  }

  /** Returns a lower bound unless the counts are complete. */
  countOf(namespace: string, id: string): number {
    return this.counts.get(namespace, id) ?? 0;
  }

  /** Counts the referrers that are descendants of the target. All of them are in its partition. */
  descendantCountOf(namespace: string, id: string): number {
    return this.descendantCounts.get(namespace, id) ?? 0;
  }

  targetOf(record: StoredRecord | null): string | null {
    return record && targetIdOf(this.declaration, record.value);
  }

  replace(row: number, before: StoredRecord | null, after: StoredRecord | null): void {
    if (row < this.uncountedRows) return;
    const [lost, gained] = [this.targetOf(before), this.targetOf(after)];
    if (lost === gained) return;
    const record = (before ?? after) as StoredRecord;
    if (lost !== null) this.add(record, lost, -1);
    if (gained !== null) this.add(record, gained, 1);
  }

  countExisting(recordsMax: number): void {
    for (let left = recordsMax; left > 0 && !this.isComplete;) {
      this.uncountedRows -= 1;
      const record = this.rows.read(this.uncountedRows, this.referringKind);
      if (record === null) continue;
      this.replace(this.uncountedRows, null, record);
      left -= 1;
    }
  }

  private add({ namespace, value }: StoredRecord, id: string, step: number): void {
    addTo(this.counts, namespace, id, step);
    if (this.toAncestor !== null && targetIdOf(this.toAncestor, value) === id)
      addTo(this.descendantCounts, namespace, id, step);
  }
}

function addTo(counts: NamespacedMap<number>, namespace: string, id: string, step: number): void {
  const count = (counts.get(namespace, id) ?? 0) + step;
  if (count === 0) counts.delete(namespace, id);
  else counts.set(namespace, id, count);
}

/** Returns the key fields that name a record's ancestor of the kind `ancestor`, or null if it has none. */
function pathToAncestor(
  { parent }: KindDeclaration,
  ancestor: string,
  registry: KindRegistry,
): ReferenceDeclaration | null {
  if (parent?.kind === ancestor) return { kind: ancestor, by: parent.by };
  const above = parent && registry.kind(parent.kind)?.declaration;
  const path = above && pathToAncestor(above, ancestor, registry);
  if (!path) return null;
  return { ...path, by: path.by.map((field) => parent.by[above.key.indexOf(field)] as string) };
}

const NONE: readonly CountedReference[] = [];

/**
 * The counts of all current and pending references. They are derived from the records, so snapshots
 * do not contain them.
 *
 * A reference that is added to a filled kind is counted a few records per log entry. Replicas differ
 * in their progress, so no replicated rule may read the counts of a pending reference. The counts of
 * a reference in effect are complete: a replica counts what is left when the reference takes effect.
 */
export class ReferenceCounts {
  private byReferringKind = new Map<string, readonly CountedReference[]>();
  private readonly byTargetKind = new Map<string, readonly CountedReference[]>();

  constructor(private readonly rows: Rows) {}

  from(referringKind: string): readonly CountedReference[] {
    return this.byReferringKind.get(referringKind) ?? NONE;
  }

  to(targetKind: string): readonly CountedReference[] {
    return this.byTargetKind.get(targetKind) ?? NONE;
  }

  involves(kind: string): boolean {
    return this.byReferringKind.has(kind) || this.byTargetKind.has(kind);
  }

  setKinds(registry: KindRegistry): void {
    const earlier = this.byReferringKind;
    this.byReferringKind = new Map();
    this.byTargetKind.clear();
    for (const { kind, declaration, next } of registry.kinds) {
      const pending = next ? referencesOnlyIn(next.declaration, declaration) : [];
      for (const reference of [...(declaration.references ?? []), ...pending]) {
        const name = `${kind}:${referenceName(reference)}`;
        const toAncestor = pathToAncestor(declaration, reference.kind, registry);
        const counted =
          earlier.get(kind)?.find((one) => one.name === name) ??
          new CountedReference(name, kind, reference, toAncestor, this.rows);
        counted.isPending = pending.includes(reference);
        if (!counted.isPending) counted.countExisting(Infinity);
        this.byReferringKind.set(kind, [...this.from(kind), counted]);
        this.byTargetKind.set(reference.kind, [...this.to(reference.kind), counted]);
      }
    }
  }
}
