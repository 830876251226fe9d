import { asPartitionId } from '@metad/foundation';
import {
  activeMemberNames,
  areSameNodes,
  isMoving,
  placementOf,
  type PartitionPlacement,
  type PlacementView,
  type ReplicaMove,
} from '@metad/state-machine';
import { balanceReplicas, countInZone, type ReplicaSlots, type Zones } from './replica-balance.js';

/**
 * The sorted names of the nodes that should hold each user partition in the end. Partition 1 comes
 * first. A list may name a member that is being replaced, for which a replica is reserved.
 */
export type PlacementPlan = readonly (readonly string[])[];

/**
 * Plans where the replicas of all user partitions should be. In order of priority, the plan:
 *
 * 1. keeps pinned voters, and the replicas that are reserved for a replaced member;
 * 2. spreads each partition over as many zones as possible;
 * 3. gives all nodes equally many replicas, as far as the zones allow;
 * 4. copies few replicas.
 *
 * A new cluster keeps partitions on the same sets of nodes where it can, so six nodes form two groups of three.
 * Adding a node does not restore such groups, so a cluster that has grown uses more CPU time per command.
 *
 * An `unreachable` member keeps its replicas unless the factor is lowered, and gets a new replica
 * only if no other node can take it.
 */
export function planPlacement(
  state: PlacementView,
  unreachable: readonly string[] = [],
): PlacementPlan {
  const { placement, members } = state;
  if (placement === undefined) return [];
  const { factor } = placement;
  const active = activeMemberNames(state);
  if (factor === 'all') return placement.partitions.map(() => active);
  const available = active.filter((node) => !unreachable.includes(node));
  const returning = members
    .filter(({ disk, leaving }) => disk === null || leaving === 'toReturn')
    .map(({ node }) => node);
  const absent = [...returning, ...without(active, available)];
  const slots = placement.partitions.map((current, at): ReplicaSlots => {
    const pinned = state.pinned?.[at + 1] ?? [];
    const kept = [...current.target, ...(current.reserved ?? [])].filter(
      (node) => available.includes(node) || (absent.includes(node) && hasHeld(current, node)),
    );
    // A partition cannot consist of reserved replicas alone.
    const nodes = kept.some((node) => active.includes(node)) ? [...kept, ...pinned] : pinned;
    return { nodes: new Set(nodes), pinned, holders: current.holders };
  });
  const layout = new GreedyLayout(slots, zonesOf(state), active, available);
  for (const one of slots) layout.shrink(one, factor);
  for (const one of slots) layout.grow(one, factor);
  for (const one of slots) layout.spreadOverZones(one);
  balanceReplicas(slots, zonesOf(state), available);
  return slots.map(({ nodes }) => [...nodes].sort());
}

/**
 * Returns the move that takes a partition one step towards `planned`, or null if the partition
 * needs no new target now. A step adds at most one replica and removes at most one.
 *
 * The step starts from the settled replicas. A running move that still leads towards the plan is
 * therefore left alone, and any other running move is redirected.
 */
export function nextMove(
  state: PlacementView,
  partition: number,
  planned: readonly string[],
  unreachable: readonly string[] = [],
): ReplicaMove | null {
  const current = placementOf(state, asPartitionId(partition));
  if (current === null) return null;
  const { settled } = current;
  const active = activeMemberNames(state);
  const wanted = planned.filter((node) => active.includes(node));
  const isInTarget = (node: string): boolean => current.target.includes(node);
  const isUnreachable = (node: string): boolean => unreachable.includes(node);
  const isLeaving = (node: string): boolean => !active.includes(node);
  const missing = settled.length > wanted.length ? [] : without(wanted, settled);
  const added = best(missing, (node) => [isUnreachable(node), !isInTarget(node)]);
  const enlarged = added === undefined ? settled : [...settled, added];
  const surplus = without(settled, wanted).filter(
    (node) => settled.length >= wanted.length || isUnreachable(node),
  );
  const zones = zonesOf(state);
  const removed = best(surplus, (node) => [
    // A node that has already left the target and may be down must not be brought back.
    isInTarget(node) || !(isLeaving(node) || isUnreachable(node)),
    !isUnreachable(node),
    !isLeaving(node),
    isInTarget(node),
    -countInZone(enlarged, node, zones),
  ]);
  const target = enlarged.filter((node) => node !== removed).sort();
  if (areSameNodes(target, current.target)) return null;
  const reserved = without(planned, active);
  return {
    partition,
    from: [current.generation, current.settledGeneration],
    target,
    ...(reserved.length > 0 && { reserved }),
  };
}

/** Returns true if the partition has settled on exactly the planned nodes. */
export function hasReachedPlan(
  state: PlacementView,
  partition: number,
  planned: readonly string[],
): boolean {
  const id = asPartitionId(partition);
  return !isMoving(state, id) && areSameNodes(placementOf(state, id)?.settled ?? planned, planned);
}

/** Chooses replicas one partition at a time, and keeps count of the replicas of each node. */
class GreedyLayout {
  private readonly loads = new Map<string, number>();

  constructor(
    all: readonly ReplicaSlots[],
    private readonly zones: Zones,
    private readonly active: readonly string[],
    private readonly available: readonly string[],
  ) {
    for (const { nodes } of all) for (const node of nodes) this.count(node, 1);
  }

  shrink(slots: ReplicaSlots, factor: number): void {
    while (slots.nodes.size > factor) {
      const node = this.worstReplica(slots, [...slots.nodes]);
      if (node === undefined) return;
      this.remove(slots, node);
    }
  }

  grow(slots: ReplicaSlots, factor: number): void {
    while (slots.nodes.size < factor) {
      const node = this.bestCandidate(slots, this.active);
      if (node === undefined) return;
      this.add(slots, node);
    }
  }

  spreadOverZones(slots: ReplicaSlots): void {
    const inZone = (node: string): number => countInZone(slots.nodes, node, this.zones);
    for (;;) {
      const movable = this.available.filter((node) => slots.nodes.has(node));
      const from = this.worstReplica(slots, movable);
      const to = this.bestCandidate(slots, this.available);
      if (from === undefined || to === undefined || inZone(to) + 1 >= inZone(from)) return;
      this.remove(slots, from);
      this.add(slots, to);
    }
  }

  private worstReplica(slots: ReplicaSlots, among: readonly string[]): string | undefined {
    return best(without(among, slots.pinned), (node) => [
      this.available.includes(node),
      -countInZone(slots.nodes, node, this.zones),
      slots.holders.includes(node),
      -this.loadOf(node),
    ]);
  }

  private bestCandidate(slots: ReplicaSlots, among: readonly string[]): string | undefined {
    return best(without(among, [...slots.nodes]), (node) => [
      !this.available.includes(node),
      countInZone(slots.nodes, node, this.zones),
      !slots.holders.includes(node),
      this.loadOf(node),
    ]);
  }

  private add({ nodes }: ReplicaSlots, node: string): void {
    nodes.add(node);
    this.count(node, 1);
  }

  private remove({ nodes }: ReplicaSlots, node: string): void {
    nodes.delete(node);
    this.count(node, -1);
  }

  private count(node: string, change: number): void {
    this.loads.set(node, this.loadOf(node) + change);
  }

  private loadOf(node: string): number {
    return this.loads.get(node) ?? 0;
  }
}

/**
 * Returns true if the node has had a complete replica of the partition. Only such a node keeps its
 * place while it is unreachable or being replaced; a move to any other absent node is redirected.
 */
const hasHeld = ({ settled, reserved = [] }: PartitionPlacement, node: string): boolean =>
  settled.includes(node) || reserved.includes(node);

const zonesOf = ({ members }: PlacementView): Zones =>
  new Map(members.map(({ node, zone }) => [node, zone]));

export const without = (nodes: readonly string[], excluded: readonly string[]): string[] =>
  nodes.filter((node) => !excluded.includes(node));

/** Returns the first node with the lowest rank. Ranks are compared item by item; false is lower. */
function best(
  nodes: readonly string[],
  rankOf: (node: string) => readonly (number | boolean)[],
): string | undefined {
  let found: { node: string; rank: readonly (number | boolean)[] } | undefined;
  for (const node of nodes) {
    const rank = rankOf(node);
    const at = rank.findIndex((item, index) => item !== found?.rank[index]);
    if (found === undefined || Number(rank[at]) < Number(found.rank[at])) found = { node, rank };
  }
  return found?.node;
}
