import type { PlacementReport } from '@metad/contract/node-report';
import { asPartitionId } from '@metad/foundation';
import { isMoving, type SystemState } from '@metad/state-machine';

/** Encodes the placement for a status report. Returns null if every node holds every partition. */
export function encodePlacement(
  state: Pick<SystemState, 'placement'> | null,
): PlacementReport | null {
  if (state?.placement === undefined) return null;
  const nodeSets: (readonly string[])[] = [];
  const positions = new Map<string, number>();
  const positionOf = (nodes: readonly string[]): number => {
    const key = nodes.join();
    const position = positions.get(key) ?? nodeSets.push(nodes) - 1;
    positions.set(key, position);
    return position;
  };
  const partitions = state.placement.partitions.map(({ settled, target }, at) =>
    isMoving(state, asPartitionId(at + 1))
      ? [positionOf(settled), positionOf(target)]
      : [positionOf(settled)],
  );
  return { factor: state.placement.factor, nodeSets, partitions };
}
