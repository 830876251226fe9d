import type { DueReport } from '@metad/contract/node-report';
import type { MetricDefinitions } from '../telemetry/metrics-registry.js';

export const dueMetrics = (report: () => DueReport): MetricDefinitions => ({
  'metad_due_records{state}': [
    'Records in the partitions led by this node whose due command is `waiting` for its turn, or is `failing`.',
    () => (['waiting', 'failing'] as const).map((state) => [state, report()[state]] as const),
  ],
  metad_due_paused: [
    "Whether this node holds back due commands, because they are paused or it does not know the cluster's time: 1 or 0.",
    () => {
      const { pause, isTimeUnknown } = report();
      return Number(pause !== null || isTimeUnknown);
    },
  ],
});
