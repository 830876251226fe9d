import type { ClusterReplicasReply } from '../admin/cluster-replies.js';
import type { NodeReport } from '../node-report/index.js';
import { startedMovesFirst } from './replica-moves.js';
import type { ClusterPlacementView } from './views.js';

/** Maximum number of moves that the dashboard and `metactl cluster status` list. */
const listedMovesMax = 20;

const systemAppliedIndex = ({ replicas }: NodeReport): number =>
  replicas.find(([partition]) => partition === 0)?.[4] ?? 0;

/**
 * Returns the placement that the node with the most recent copy of partition 0 has reported, or null
 * if every node holds every partition. The result has no planned moves and no progress.
 */
export function reportedPlacement(reports: readonly NodeReport[]): ClusterReplicasReply | null {
  const [newest] = [...reports].sort((a, b) => systemAppliedIndex(b) - systemAppliedIndex(a));
  if (!newest?.placement) return null;
  const { factor, nodeSets, partitions } = newest.placement;
  const items = partitions.map(([settled = -1, target], at) => ({
    partition: at + 1,
    replicas: nodeSets[settled] ?? [],
    target: nodeSets[target ?? settled] ?? [],
    moving: target !== undefined,
  }));
  return { factor, settled: !items.some(({ moving }) => moving), items };
}

/** Reduces the placement of all partitions to the factor and the first moves. */
export function summarizePlacement({ factor, items }: ClusterReplicasReply): ClusterPlacementView {
  const moves = startedMovesFirst(items.filter(({ moving }) => moving));
  return { factor, moving: moves.length, moves: moves.slice(0, listedMovesMax) };
}
