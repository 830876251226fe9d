import type { AppliedEntry } from '@metad/eventsourcing';
import {
  findErasureIndex,
  hashErasureScope,
  type LayoutEnd,
  type PartitionStateMachine,
  type RememberedErasures,
} from '@metad/state-machine';

/** Partition 0 stores the erasures of at most this many namespaces for one layout. */
const namespacesMax = 256;

/**
 * Collects the erasures of whole namespaces, which the logs of a new layout forget. A read model that
 * has missed one must not resume. A partition remembers only hashes, so the names of the namespaces
 * come from the registered models and from the replayed entries.
 */
export class NamespaceErasures {
  private readonly withModels = new Set<string>();
  private readonly replayed = new Set<string>();
  private readonly remembered: RememberedErasures[] = [];

  addEntry({ erased }: AppliedEntry): void {
    if (erased !== undefined && erased.kind === undefined) this.replayed.add(erased.namespace);
  }

  /** Call this method before the partition's marker is applied, which removes the registrations. */
  addPartition(partition: number, machine: PartitionStateMachine): void {
    for (const namespace of machine.readers.models.namespaces()) this.withModels.add(namespace);
    this.remembered[partition] = machine.erasures();
  }

  describe(): Pick<LayoutEnd, 'namespaceErasures'> {
    const erased = [...new Set([...this.withModels, ...this.replayed])].flatMap((namespace) => {
      const indexes = Array.from(this.remembered, (one: RememberedErasures | undefined) =>
        one === undefined ? 0 : findErasureIndex(one, { namespace }),
      );
      const isErased = indexes.some((index) => index > 0);
      return isErased ? [[hashErasureScope({ namespace }), indexes] as const] : [];
    });
    if (erased.length === 0) return {};
    return { namespaceErasures: Object.fromEntries(erased.slice(0, namespacesMax)) };
  }
}
