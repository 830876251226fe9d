import type { StoredRecord } from '@metad/eventsourcing';
import type { ReferenceDeclaration } from '@metad/kinds';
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
  /** The records in the rows below this number have not been counted yet. */
  private uncountedRows: number;

  constructor(
    /** Identifies the reference among those of all kinds. */
    readonly name: string,
    readonly referringKind: string,
    readonly declaration: ReferenceDeclaration,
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

  targetOf(record: StoredRecord | null): string | null {
    return record && targetIdOf(this.declaration, record.value);
  }

  replace(row: number, before: StoredRecord | null, after: StoredRecord | null): void {
    if (row < this.uncountedRows) return;
    const [lost, gained] = [this.targetOf(before), this.targetOf(after)];
    if (lost === gained) return;
    const { namespace } = (before ?? after) as StoredRecord;
    if (lost !== null) this.add(namespace, lost, -1);
    if (gained !== null) this.add(namespace, gained, 1);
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

  private add(namespace: string, id: string, step: number): void {
    const count = (this.counts.get(namespace, id) ?? 0) + step;
    if (count === 0) this.counts.delete(namespace, id);
    else this.counts.set(namespace, id, count);
  }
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
        const counted =
          earlier.get(kind)?.find((one) => one.name === name) ??
          new CountedReference(name, kind, reference, this.rows);
        counted.isPending = pending.includes(reference);
        if (!counted.isPending) counted.countExisting(Infinity);
        this.byReferringKind.set(kind, [...this.from(kind), counted]);
        this.byTargetKind.set(reference.kind, [...this.to(reference.kind), counted]);
      }
    }
  }
}
