import type { AppliedEntry } from '@metad/eventsourcing';
import type { ErasedRecord } from '@metad/state-machine';

/**
 * Collects the records of removed kinds that may have been descendants of an erased record. A kind's
 * parent is forgotten with its declaration, but the id of a descendant has all key values of its
 * ancestor. The id of an unrelated record can have them too, so these records are only reported.
 *
 * The reply names the first 100 of them, and `metactl` exits with code 7 after the erasure.
 */
export class PossibleDescendants {
  readonly keyValues: readonly string[];
  private readonly found = new Map<string, ErasedRecord>();

  constructor(
    readonly declaredKinds: readonly string[],
    readonly ancestor: ErasedRecord,
  ) {
    this.keyValues = ancestor.key.split('/');
  }

  list(): ErasedRecord[] {
    return [...this.found.values()];
  }

  /** Adds a record if it may have been a descendant. */
  consider({ namespace, kind, key }: ErasedRecord): void {
    const { ancestor, declaredKinds, keyValues } = this;
    if (namespace !== ancestor.namespace || kind === ancestor.kind) return;
    // The names of metad's internal kinds begin with an underscore.
    if (kind.startsWith('_') || declaredKinds.includes(kind)) return;
    const values = key.split('/');
    if (keyValues.every((value) => values.includes(value)))
      this.found.set(`${kind} ${key}`, { namespace, kind, key });
  }

  /** Considers the records that an entry changes, and removes those that it erases. Pass entries in log order. */
  addEntry({ changes, erased }: AppliedEntry): void {
    for (const change of changes) this.consider(change);
    if (erased?.namespace !== this.ancestor.namespace || erased.onlyReadModels) return;
    if (erased.kind === undefined) this.found.clear();
    else this.found.delete(`${erased.kind} ${erased.key}`);
  }
}
