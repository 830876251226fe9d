import type { InitialClusterConfig } from '@metad/raft';
import type { Layout } from '@metad/contract';

/** The settings with which a cluster was created or restored. */
export interface ClusterBootstrapConfig extends InitialClusterConfig, Layout {
  /** The initial replication factor. Absent if every initial member holds every partition. */
  readonly replicas?: 3 | 5;
  /** The zone of each initial member that has one. Present only together with `replicas`. */
  readonly zones?: Readonly<Record<string, string>>;
}

/** The bootstrap settings, of which a joining node may know only the disks. */
export type KnownBootstrapConfig = Pick<ClusterBootstrapConfig, 'disks'> &
  Partial<ClusterBootstrapConfig>;

export const initialZoneOf = (
  { zones = {} }: KnownBootstrapConfig,
  node: string,
): string | undefined => (Object.hasOwn(zones, node) ? zones[node] : undefined);

const layouts = new WeakMap<KnownBootstrapConfig, readonly (readonly string[])[]>();

/** Returns the sorted names of the nodes that hold a partition when the cluster is created. */
export function initialHolders(began: KnownBootstrapConfig, partition: number): readonly string[] {
  if (began.replicas === undefined || partition === 0) return Object.keys(began.disks).sort();
  const layout = layouts.get(began) ?? layOut(began, began.replicas);
  layouts.set(began, layout);
  return layout[partition - 1] ?? [];
}

/**
 * Chooses the initial replicas of all user partitions. Each replica goes to the zone with the
 * fewest replicas of its partition, then to the node with the fewest replicas, and then to the node
 * that shares the most partitions with the nodes already chosen. Partitions that share their nodes
 * also share Raft frames, which saves CPU time, and fewer pairs of failed nodes can stop a partition.
 *
 * The result is the first Raft configuration of each partition and is not stored in the partitions'
 * logs, so this function must never change.
 */
function layOut(began: KnownBootstrapConfig, factor: number): string[][] {
  const nodes = Object.keys(began.disks)
    .sort()
    .map((name) => ({
      name,
      zone: initialZoneOf(began, name),
      load: 0,
      shared: new Map<string, number>(),
    }));
  type Node = (typeof nodes)[number];
  return Array.from({ length: began.partitions ?? 0 }, () => {
    const chosen: Node[] = [];
    const inZone = (node: Node): number => chosen.filter(({ zone }) => zone === node.zone).length;
    const shared = (node: Node): number =>
      chosen.reduce((sum, { name }) => sum + (node.shared.get(name) ?? 0), 0);
    while (chosen.length < Math.min(factor, nodes.length)) {
      const [best] = nodes
        .filter((node) => !chosen.includes(node))
        .sort((a, b) => inZone(a) - inZone(b) || a.load - b.load || shared(b) - shared(a));
      chosen.push(best as Node);
    }
    for (const node of chosen) {
      node.load += 1;
      for (const { name } of chosen) node.shared.set(name, (node.shared.get(name) ?? 0) + 1);
    }
    return chosen.map(({ name }) => name).sort();
  });
}
