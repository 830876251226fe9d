/**
 * Chooses a leader for every partition of a cluster in which each partition has replicas on only
 * some nodes. Leaders are spread over zones first and then over nodes. The choice depends only on
 * the placement and the available nodes, so all nodes compute the same result without messages.
 *
 * A busy node may share no partition with an idle one, so an improvement can need a chain of
 * transfers. The problem is therefore solved as a minimum-cost flow from partitions through nodes
 * to zones, by cancelling negative cycles. The cost is the sum of the squared leader counts.
 */
import type { NodeName, PartitionId } from '@metad/foundation';

/** The desired location of replicas, from which the preferred leaders are computed. */
export interface LeaderPlacement {
  /**
   * The desired voters of each partition whose leader counts towards the balance, in the same order
   * on every node. The leader of any other partition goes to a node that leads few partitions.
   */
  readonly voters: ReadonlyMap<PartitionId, readonly NodeName[]>;
  /** The failure zone of each node. All nodes without an entry form one zone. */
  readonly zones: ReadonlyMap<NodeName, string>;
}

/** An edge of the residual graph. Only an edge that transfers a leadership has a `transfer`. */
interface Edge {
  readonly from: number;
  readonly to: number;
  readonly cost: number;
  readonly transfer?: readonly [PartitionId, NodeName];
}

/**
 * Returns the preferred leader of each partition that has at least one `available` voter. The
 * result is derived from the choice for a fully available cluster, so that the failure of one node
 * changes few of the leaders on other nodes.
 */
export function choosePreferredLeaders(
  placement: LeaderPlacement,
  available: ReadonlySet<NodeName>,
): ReadonlyMap<PartitionId, NodeName> {
  const voters = new Map<PartitionId, readonly NodeName[]>();
  for (const [partition, all] of placement.voters) {
    const candidates = all.filter((node) => available.has(node));
    if (candidates.length > 0) voters.set(partition, candidates);
  }
  return balance({ voters, zones: placement.zones }, balance(placement, new Map()));
}

/**
 * Returns true if two lists of leaders, with one element per partition, are spread equally well
 * over zones and over nodes.
 */
export function areEquallySpread(
  first: readonly NodeName[],
  second: readonly NodeName[],
  zones: LeaderPlacement['zones'],
): boolean {
  const cost = (keys: readonly string[]): number =>
    [...countOccurrences(keys).values()].reduce((sum, count) => sum + count * count, 0);
  const zoneOf = (node: NodeName): string => zones.get(node) ?? '';
  return (
    first.length === second.length &&
    cost(first) === cost(second) &&
    cost(first.map(zoneOf)) === cost(second.map(zoneOf))
  );
}

/** Returns an optimal choice of leaders, found by improving the choice `initial`. */
function balance(
  placement: LeaderPlacement,
  initial: ReadonlyMap<PartitionId, NodeName>,
): Map<PartitionId, NodeName> {
  const leaders = new Map<PartitionId, NodeName>();
  for (const [partition, voters] of placement.voters) {
    const leader =
      voters.find((node) => node === initial.get(partition)) ?? voters[partition % voters.length];
    if (leader !== undefined) leaders.set(partition, leader);
  }
  for (;;) {
    const cycle = findNegativeCycle(buildResidualGraph(placement, leaders));
    if (cycle === null) return leaders;
    for (const { transfer } of cycle) if (transfer !== undefined) leaders.set(...transfer);
  }
}

/**
 * Builds a graph in which every cycle is a set of leadership transfers, and the cost of the cycle
 * is the resulting change in imbalance. Vertex 0 is the sink; the other vertices are nodes and
 * zones.
 */
function buildResidualGraph(
  { voters, zones }: LeaderPlacement,
  leaders: ReadonlyMap<PartitionId, NodeName>,
): Edge[] {
  const nodes = [...new Set([...voters.values()].flat())].sort();
  const zoneOf = (node: NodeName): string => zones.get(node) ?? '';
  const zoneNames = [...new Set(nodes.map(zoneOf))];
  const nodeVertex = (node: NodeName): number => 1 + nodes.indexOf(node);
  const zoneVertex = (zone: string): number => 1 + nodes.length + zoneNames.indexOf(zone);
  const edges: Edge[] = [];
  const connected = new Set<number>();
  for (const [partition, leader] of leaders) {
    for (const voter of voters.get(partition) ?? []) {
      const [from, to] = [nodeVertex(leader), nodeVertex(voter)];
      const pair = from * (nodes.length + 1) + to;
      if (from === to || connected.has(pair)) continue;
      connected.add(pair);
      edges.push({ from, to, cost: 1, transfer: [partition, voter] });
    }
  }
  // The weights order the goals: balanced zones, then balanced nodes, then few transfers.
  const nodeWeight = nodes.length + 1;
  const zoneWeight = nodeWeight * 2 * (leaders.size + nodes.length + 1);
  const addCountEdges = (from: number, to: number, count: number, weight: number): void => {
    edges.push({ from, to, cost: weight * (2 * count + 1) });
    if (count > 0) edges.push({ from: to, to: from, cost: -weight * (2 * count - 1) });
  };
  const perNode = countOccurrences([...leaders.values()]);
  const perZone = countOccurrences([...leaders.values()].map(zoneOf));
  for (const node of nodes) {
    addCountEdges(nodeVertex(node), zoneVertex(zoneOf(node)), perNode.get(node) ?? 0, nodeWeight);
  }
  for (const zone of zoneNames) {
    addCountEdges(zoneVertex(zone), 0, perZone.get(zone) ?? 0, zoneWeight);
  }
  return edges;
}

/** Returns the edges of a cycle with a negative cost, or null if there is none (Bellman-Ford). */
function findNegativeCycle(edges: readonly Edge[]): Edge[] | null {
  const vertices = edges.reduce((count, { from }) => Math.max(count, from + 1), 1);
  const distances = new Array<number>(vertices).fill(0);
  const incoming = new Map<number, Edge>();
  let relaxed: Edge | undefined;
  for (let round = 0; round < vertices; round += 1) {
    relaxed = undefined;
    for (const edge of edges) {
      const distance = (distances[edge.from] ?? 0) + edge.cost;
      if (distance >= (distances[edge.to] ?? 0)) continue;
      distances[edge.to] = distance;
      incoming.set(edge.to, edge);
      relaxed = edge;
    }
    if (relaxed === undefined) return null;
  }
  // An edge that is still relaxed in the last round is reachable from a negative cycle.
  const path: Edge[] = [];
  let edge = relaxed && incoming.get(relaxed.to);
  for (; edge !== undefined && !path.includes(edge); edge = incoming.get(edge.from))
    path.push(edge);
  return edge === undefined ? null : path.slice(path.indexOf(edge));
}

function countOccurrences(keys: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const key of keys) counts.set(key, (counts.get(key) ?? 0) + 1);
  return counts;
}
