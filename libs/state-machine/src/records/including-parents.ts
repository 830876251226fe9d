import type { JsonRecordData } from '@metad/eventsourcing';
import { keyFieldsOf } from '@metad/kinds';
import type { KindDefinition, KindRegistry } from '@metad/kinds/rules';
import { parentKeyOf } from './parent-key.js';

interface ParentAddress {
  readonly kind: KindDefinition;
  readonly key: string;
}

/** Finds the parents that `includes` makes change with their children. They need not exist. */
export class IncludingParents {
  /** Has an entry for each kind that its parent includes. */
  private readonly byChildKind = new Map<
    string,
    readonly [child: KindDefinition, parent: KindDefinition]
  >();

  constructor(registry: KindRegistry) {
    for (const child of registry.kinds) {
      const name = child.declaration.parent?.kind;
      const parent = name === undefined ? null : registry.kind(name);
      if (parent?.declaration.includes?.includes(child.kind))
        this.byChildKind.set(child.kind, [child, parent]);
    }
  }

  includes(kind: string): boolean {
    return this.byChildKind.has(kind);
  }

  includesAny(records: readonly { readonly kind: string }[]): boolean {
    return this.byChildKind.size > 0 && records.some(({ kind }) => this.includes(kind));
  }

  /** Returns null unless the parent includes the kind. `data` needs only the child's key fields. */
  parentOf(kind: string, data: JsonRecordData): ParentAddress | null {
    const kinds = this.byChildKind.get(kind);
    return kinds ? { kind: kinds[1], key: parentKeyOf(kinds[0].declaration, data) } : null;
  }

  /** Lists every record that an edit of a record with these key fields may change, from the parent upwards. */
  chainOf(kind: string, data: JsonRecordData): ParentAddress[] {
    const parent = this.parentOf(kind, data);
    if (parent === null) return [];
    const keyFields = keyFieldsOf(parent.kind.declaration, parent.key) ?? {};
    return [parent, ...this.chainOf(parent.kind.kind, keyFields)];
  }
}
