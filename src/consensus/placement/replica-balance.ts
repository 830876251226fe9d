/** The zone of each member. The members without a zone form one zone together. */
export type Zones = ReadonlyMap<string, string | undefined>;

/** The planned replicas of one partition. */
export interface ReplicaSlots {
  readonly nodes: Set<string>;
  /** The nodes that must stay in `nodes`. */
  readonly pinned: readonly string[];
  /** The nodes that already have a replica. */
  readonly holders: readonly string[];
}

/** Returns how many of `nodes` are in the zone of `node`. */
export function countInZone(nodes: Iterable<string>, node: string, zones: Zones): number {
  const zone = zones.get(node);
  let count = 0;
  for (const other of nodes) if (zones.get(other) === zone) count += 1;
  return count;
}

/** The hand-over of one partition's planned replica from one node to another. */
interface Transfer {
  readonly slots: ReplicaSlots;
  readonly from: string;
  readonly to: string;
}

/**
 * Evens out the number of planned replicas among `nodes`, without making the zone spread of any
 * partition worse.
 *
 * A node cannot always hand a replica directly to a node with fewer, so the function searches for
 * chains of transfers, like augmenting paths in a flow network. Each chain lowers the sum of the
 * squared counts, so the search ends. Chains that need no additional copy are used first.
 */
export function balanceReplicas(
  all: readonly ReplicaSlots[],
  zones: Zones,
  nodes: readonly string[],
): void {
  const graph = new TransferGraph(all, zones, nodes);
  for (;;) {
    const chain = graph.findChain(false) ?? graph.findChain(true);
    if (chain === null) return;
    for (const transfer of chain) graph.apply(transfer);
  }
}

/** The partitions that one node can hand to another. A `costly` transfer needs one more copy. */
interface Edge {
  readonly free: Set<ReplicaSlots>;
  readonly costly: Set<ReplicaSlots>;
}

class TransferGraph {
  private readonly edges = new Map<string, ReadonlyMap<string, Edge>>();
  private readonly loads = new Map<string, number>();

  constructor(
    all: readonly ReplicaSlots[],
    private readonly zones: Zones,
    private readonly nodes: readonly string[],
  ) {
    for (const from of nodes) {
      this.edges.set(
        from,
        new Map(nodes.map((to) => [to, { free: new Set(), costly: new Set() }])),
      );
    }
    for (const slots of all) this.index(slots, 'add');
  }

  /** Returns a chain from a node to one with at least two replicas fewer, or null if none exists. */
  findChain(mayCopy: boolean): readonly Transfer[] | null {
    const byLoad = [...this.nodes].sort((a, b) => this.loadOf(b) - this.loadOf(a));
    const lowest = Math.min(...byLoad.map((node) => this.loadOf(node)));
    for (const source of byLoad) {
      if (this.loadOf(source) - lowest < 2) break;
      const [end] = [...this.chainsFrom(source, mayCopy)]
        .filter(([node]) => this.loadOf(source) - this.loadOf(node) >= 2)
        .sort(([a], [b]) => this.loadOf(a) - this.loadOf(b));
      if (end !== undefined) return end[1];
    }
    return null;
  }

  apply({ slots, from, to }: Transfer): void {
    this.index(slots, 'delete');
    slots.nodes.delete(from);
    slots.nodes.add(to);
    this.index(slots, 'add');
  }

  /** Returns a shortest chain to each node that can be reached. No chain uses a partition twice. */
  private chainsFrom(source: string, mayCopy: boolean): ReadonlyMap<string, readonly Transfer[]> {
    const chains = new Map<string, readonly Transfer[]>([[source, []]]);
    // The iterator of a Map also visits entries that are added during the loop.
    for (const [from, chain] of chains) {
      for (const [to, { free, costly }] of this.edges.get(from) ?? []) {
        if (chains.has(to)) continue;
        const slots = firstUnused(free, chain) ?? (mayCopy ? firstUnused(costly, chain) : null);
        if (slots !== null) chains.set(to, [...chain, { slots, from, to }]);
      }
    }
    return chains;
  }

  /** Adds a partition's replicas and possible transfers to the graph, or deletes them from it. */
  private index(slots: ReplicaSlots, action: 'add' | 'delete'): void {
    const { nodes, pinned, holders } = slots;
    const { zones } = this;
    for (const from of nodes) {
      this.loads.set(from, this.loadOf(from) + (action === 'add' ? 1 : -1));
      if (pinned.includes(from)) continue;
      const inZone = countInZone(nodes, from, zones);
      for (const [to, { free, costly }] of this.edges.get(from) ?? []) {
        if (nodes.has(to)) continue;
        if (zones.get(to) !== zones.get(from) && countInZone(nodes, to, zones) >= inZone) continue;
        const needsCopy = holders.includes(from) && !holders.includes(to);
        (needsCopy ? costly : free)[action](slots);
      }
    }
  }

  private loadOf(node: string): number {
    return this.loads.get(node) ?? 0;
  }
}

function firstUnused(among: Set<ReplicaSlots>, chain: readonly Transfer[]): ReplicaSlots | null {
  for (const slots of among) if (chain.every((transfer) => transfer.slots !== slots)) return slots;
  return null;
}
