import { SLOWNESS_CAUSES, type RaftNode } from '@metad/raft';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

/** `isWithdrawn` tells whether the node has withdrawn from its database. */
export const slownessMetrics = (
  node: Pick<RaftNode, 'stats'>,
  isWithdrawn: () => boolean,
): MetricDefinitions => ({
  'metad_node_slow{cause}': [
    '1 while this node counts as much slower than its peers, by cause: disk, eventLoop, network or database.',
    () => {
      const { slowness } = node.stats();
      return [
        ...SLOWNESS_CAUSES.map((cause) => [cause, Number(slowness?.cause === cause)] as const),
        ['database', Number(isWithdrawn())] as const,
      ];
    },
  ],
});
