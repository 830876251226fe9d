import type { NodeReport } from '@metad/contract/node-report';
import type { PartitionView } from '@metad/contract/status';

interface PauseStatus {
  /** True once `pause-writes` has found all partitions paused and without open transactions. */
  readonly complete: boolean;
  /** The user partitions that are known to be paused. */
  readonly partitions: readonly number[];
}

/** Returns null if no writes are paused. A leader's report overrides those of its followers. */
export function findPauseStatus(
  reports: readonly NodeReport[],
  views: readonly PartitionView[],
): PauseStatus | null {
  const paused = views.flatMap(({ partition, leader }) => {
    const report = reports.find(
      ({ node, facts }) => node === (leader ?? node) && facts.pausedPartitions.includes(partition),
    );
    return report === undefined ? [] : { partition, facts: report.facts };
  });
  if (paused.length === 0) return null;
  return {
    complete: paused.some(({ partition, facts }) => partition === 0 && facts.isPauseComplete),
    partitions: paused.map(({ partition }) => partition).filter((partition) => partition > 0),
  };
}

export function findPauseWarnings(
  reports: readonly NodeReport[],
  views: readonly PartitionView[],
): string[] {
  const status = findPauseStatus(reports, views);
  if (status === null) return [];
  if (status.complete) return ['writes are paused; resume them with metactl cluster resume-writes'];
  const count = `${status.partitions.length} of ${views.length - 1} partitions`;
  return [
    `writes are paused in ${count}, and the operation is incomplete; run metactl cluster pause-writes or resume-writes`,
  ];
}
