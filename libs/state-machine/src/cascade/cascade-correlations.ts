import type { RecordChange } from '@metad/eventsourcing';
import { awaitsChildren } from '@metad/kinds';
import type { KindRegistry } from '@metad/kinds/rules';
import { parentKeyOf } from '../records/parent-key.js';
import type { CascadeParent } from '../records/cascade-index.js';
import type { RecordStore } from '../records/record-store.js';

/** Pairs of a record's name and a correlation id. This is a stored format. */
export type CascadeCorrelationsSnapshot = readonly (readonly [string, string])[];

const nameOf = ({ kind, namespace, key }: CascadeParent): string => `${kind}/${namespace}/${key}`;

/**
 * Remembers the `correlationId` of each request that has begun an unfinished cascade, so that any leader
 * can give it to the cascade's deletions. A cascade that another cascade has begun needs no entry,
 * because it ends before that of its ancestor.
 */
export class CascadeCorrelations {
  private readonly ids: Map<string, string>;

  constructor(snapshot: CascadeCorrelationsSnapshot = []) {
    this.ids = new Map(snapshot);
  }

  get isEmpty(): boolean {
    return this.ids.size === 0;
  }

  capture(): CascadeCorrelationsSnapshot {
    return [...this.ids];
  }

  /** Follows the changes of an applied entry. */
  follow(changes: readonly RecordChange[], registry: KindRegistry): void {
    for (const change of changes) {
      const { before, after, origin } = change;
      const id = origin?.correlationId;
      if (id === undefined && this.isEmpty) continue;
      const kind = registry.kind(change.kind)?.declaration;
      if (kind?.cascade !== true) continue;
      if (after === null || !awaitsChildren(kind, after.value)) this.ids.delete(nameOf(change));
      else if (id !== undefined && origin?.cause !== 'cascade') {
        if (before === null || !awaitsChildren(kind, before.value))
          this.ids.set(nameOf(change), id);
      }
    }
  }

  /** Returns the id of a record's cascade, or else that of its nearest ancestor's. */
  find(record: CascadeParent, records: RecordStore, registry: KindRegistry): string | undefined {
    const id = this.ids.get(nameOf(record));
    if (id !== undefined || this.isEmpty) return id;
    const { kind, namespace, key } = record;
    const declaration = registry.kind(kind)?.declaration;
    const value = records.get(kind, namespace, key)?.value;
    if (declaration?.parent === undefined || value === undefined) return undefined;
    const parent = {
      kind: declaration.parent.kind,
      namespace,
      key: parentKeyOf(declaration, value),
    };
    return this.find(parent, records, registry);
  }
}
