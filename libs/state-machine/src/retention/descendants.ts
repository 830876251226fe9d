import { MetadError } from '@metad/contract';
import type { AppliedEntry, ErasureScope } from '@metad/eventsourcing';
import type { KindDeclaration } from '@metad/kinds';

export type ErasedRecord = Required<ErasureScope>;

export interface DescendantKind {
  readonly declaration: KindDeclaration;
  /** For each key field of the ancestor, the position of its value in the descendant's id. */
  readonly positions: readonly number[];
  /** True if a record of this kind can exist without the ancestor, because some parent is not required. */
  readonly mayBeOrphan: boolean;
}

/** Collects the descendants of a deleted record, which are erased with it. They share its partition. */
export class Descendants {
  readonly kinds: readonly DescendantKind[];
  /** The values of the ancestor's key fields. */
  readonly keyValues: readonly string[];
  private readonly found = new Map<string, ErasedRecord>();

  constructor(
    declarations: readonly KindDeclaration[],
    readonly ancestor: ErasedRecord,
  ) {
    this.keyValues = ancestor.key.split('/');
    const positions = [...this.keyValues.keys()];
    this.kinds = listKindsBelow(declarations, ancestor.kind, { positions, mayBeOrphan: false });
  }

  list(): ErasedRecord[] {
    return [...this.found.values()];
  }

  add(kind: string, key: string): void {
    this.found.set(`${kind} ${key}`, { namespace: this.ancestor.namespace, kind, key });
  }

  /** Adds the descendants that an entry changes, and removes those that it erases. Pass entries in log order. */
  addEntry({ changes, erased }: AppliedEntry): void {
    for (const change of changes) if (this.includes(change)) this.add(change.kind, change.key);
    if (erased?.namespace !== this.ancestor.namespace || erased.onlyReadModels) return;
    if (erased.kind === undefined) this.found.clear();
    else this.found.delete(`${erased.kind} ${erased.key}`);
  }

  /** Throws RULE_VIOLATED if a record that exists is a descendant. */
  rejectExisting(record: ErasedRecord): void {
    if (!this.includes(record)) return;
    const { namespace, kind, key } = this.ancestor;
    const message =
      `${record.kind} ${record.key} still exists in namespace ${namespace}, and the erasure of ${kind} ${key} ` +
      'includes its descendants, so delete them first; nothing was erased';
    throw new MetadError('RULE_VIOLATED', message, { rule: 'erased-is-deleted', count: 1 });
  }

  private includes({ namespace, kind, key }: ErasedRecord): boolean {
    const positions = this.kinds.find((one) => one.declaration.kind === kind)?.positions;
    if (positions === undefined || namespace !== this.ancestor.namespace) return false;
    const values = key.split('/');
    return positions.every((position, at) => values[position] === this.keyValues[at]);
  }
}

function listKindsBelow(
  declarations: readonly KindDeclaration[],
  kind: string,
  above: Omit<DescendantKind, 'declaration'>,
): DescendantKind[] {
  return declarations.flatMap((declaration) => {
    const { parent, key } = declaration;
    if (parent?.kind !== kind) return [];
    const positions = above.positions.map((at) => key.indexOf(parent.by[at] ?? ''));
    const child = { declaration, positions, mayBeOrphan: above.mayBeOrphan || !parent.required };
    return [child, ...listKindsBelow(declarations, declaration.kind, child)];
  });
}
