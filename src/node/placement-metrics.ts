import { asNodeName, asPartitionId, type PartitionId } from '@metad/foundation';
import type { RaftNode } from '@metad/raft';
import { isMoving, placementOf } from '@metad/state-machine';
import type { ReplicaCompleteness } from '../consensus/log/replica-completeness.js';
import type { PartitionStateMachines } from '../consensus/state/partition-state-machines.js';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

/** Maximum number of moving partitions that get their own time series. */
const labelledPartitionsMax = 100;

/** Returns the metrics of the replication factor and of the replicas that are moving. */
export function placementMetrics(
  machines: Pick<PartitionStateMachines, 'system' | 'localPartitions' | 'user'>,
  node: Pick<RaftNode, 'self' | 'status'>,
  completeness: Pick<ReplicaCompleteness, 'progress'>,
): MetricDefinitions {
  const state = () => machines.system.state() ?? {};
  const placement = () => machines.system.state()?.placement;
  // A partition that waits for a replaced member lacks a replica, so it counts as moving.
  const moving = (): PartitionId[] =>
    (placement()?.partitions ?? []).flatMap(({ reserved }, at) => {
      const partition = asPartitionId(at + 1);
      return reserved !== undefined || isMoving(state(), partition) ? [partition] : [];
    });
  const labelled = (): PartitionId[] => moving().slice(0, labelledPartitionsMax);
  const remainingEntries = (partition: PartitionId): (readonly [string, number])[] => {
    const status = node.status(partition);
    if (status?.role !== 'leader') return [];
    const { target = [], settled = [] } = placementOf(state(), partition) ?? {};
    const copies = completeness.progress(partition);
    let entries = 0;
    for (const added of target.filter((name) => !settled.includes(name))) {
      const match =
        added === node.self ? status.commit : status.progress.get(asNodeName(added))?.match;
      entries += Math.max(0, status.commit - (match ?? 0));
      entries += copies.find((copy) => copy.node === added)?.entriesMissing ?? 0;
    }
    return [[String(partition), entries]];
  };
  const ledRecords = (): number =>
    machines
      .localPartitions()
      .filter((partition) => node.status(partition)?.role === 'leader')
      .reduce((sum, partition) => sum + machines.user(partition).records.sizeWithoutClaims, 0);
  return {
    metad_placement_replication_factor: [
      'The replication factor. It is absent if the factor is `all`.',
      () => {
        const factor = placement()?.factor;
        return typeof factor === 'number' ? factor : [];
      },
    ],
    metad_placement_partitions: [
      'User partitions of which this node has a replica.',
      () => machines.localPartitions().length,
    ],
    metad_placement_led_records: [
      'Records in the partitions that this node leads. The sum over all nodes counts each record once. It is absent while every node holds every partition.',
      () => (placement() === undefined ? [] : ledRecords()),
    ],
    metad_placement_moving_partitions: [
      'Partitions of the cluster whose move has started and not settled, or that wait for a replaced member.',
      () => moving().length,
    ],
    'metad_placement_moving{partition}': [
      `1 for each of the first ${labelledPartitionsMax} moving partitions.`,
      () => labelled().map((partition) => [String(partition), 1] as const),
    ],
    'metad_placement_move_remaining_entries{partition}': [
      'Log entries that the new replicas of a moving partition have yet to receive. Only the leader of the partition reports it.',
      () => labelled().flatMap(remainingEntries),
    ],
  };
}
