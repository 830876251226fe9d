import type { NamespaceRecordUsage } from './kind-namespace-pairs.js';
import type { RecordStore } from './record-store.js';

/** Number and size of a namespace's records, summed over all partitions of a node. */
export interface NodeNamespaceUsage extends NamespaceRecordUsage {
  readonly namespace: string;
  /** The namespace's highest usage in any one partition, which is the figure that quotas limit. */
  readonly most: NamespaceRecordUsage;
}

const NOTHING: NamespaceRecordUsage = { records: 0, bytes: 0 };

/**
 * Sums each namespace's record count and size over the given partitions, and returns the largest
 * namespace first. Namespaces listed in `named` are included even if they have no records.
 */
export function sumNamespaceUsage(
  stores: Iterable<Pick<RecordStore, 'shares'>>,
  named: Iterable<string> = [],
): NodeNamespaceUsage[] {
  const uses = new Map<string, NodeNamespaceUsage>();
  for (const namespace of named) uses.set(namespace, { namespace, ...NOTHING, most: NOTHING });
  for (const { shares } of stores) {
    for (const [namespace, { records, bytes }] of shares) {
      const { most, ...all } = uses.get(namespace) ?? { ...NOTHING, most: NOTHING };
      uses.set(namespace, {
        namespace,
        records: all.records + records,
        bytes: all.bytes + bytes,
        most: { records: Math.max(most.records, records), bytes: Math.max(most.bytes, bytes) },
      });
    }
  }
  return [...uses.values()].sort((a, b) => b.bytes - a.bytes);
}

/**
 * Keeps the first `shownMax` namespaces and sums the rest under the name `_other`, to limit the
 * cardinality of metric labels.
 */
export function topNamespaceUsage(
  uses: readonly NodeNamespaceUsage[],
  shownMax = 50,
): (NamespaceRecordUsage & { readonly namespace: string })[] {
  const others = uses.slice(shownMax);
  if (others.length === 0) return [...uses];
  const sum = (of: keyof NamespaceRecordUsage): number =>
    others.reduce((all, use) => all + use[of], 0);
  const rest = { namespace: '_other', records: sum('records'), bytes: sum('bytes') };
  return [...uses.slice(0, shownMax), rest];
}
