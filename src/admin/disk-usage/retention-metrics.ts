import type { MetricDefinitions } from '../../telemetry/metrics-registry.js';
import type { DiskUsage } from './disk-usage-monitor.js';
import type { RetentionSummary } from './retention-monitor.js';

/** Returns one sample for a known value, and no sample for null. */
const optional = (value: number | null, divisor = 1): readonly (readonly [number])[] =>
  value === null ? [] : [[value / divisor]];

/** Defines the metrics of disk use, the retention policy and the horizons. */
export const retentionMetrics = (
  usage: () => DiskUsage,
  retention: () => RetentionSummary,
): MetricDefinitions => ({
  metad_disk_snapshot_bytes: [
    'Size of the snapshot files, including the bases.',
    () => usage().snapshotBytes,
  ],
  metad_disk_data_bytes: [
    'Size of the log, the archive and the snapshots together.',
    () => optional(usage().files.bytes),
  ],
  metad_disk_sql_history_bytes: [
    'Size of the history tables in PostgreSQL, with their indexes. Nodes that share a schema report the same tables.',
    () => optional(usage().sqlHistory.bytes),
  ],
  metad_retention_keep_seconds: [
    'Retention period of the history. It is absent if the policy sets no period.',
    () => optional(retention().keepMs, 1_000),
  ],
  metad_retention_max_entries: [
    'Log entries that the policy retains per partition. It is absent if the policy sets no count.',
    () => optional(retention().maxEntries),
  ],
  metad_retention_retained_entries: [
    'Log entries after the horizon, summed over all partitions.',
    () => retention().retainedEntries,
  ],
  metad_retention_horizon_timestamp_seconds: [
    'Time of the latest horizon of any partition, after which the history is complete. It is absent if there is no horizon.',
    () => optional(retention().horizonAt, 1_000),
  ],
  'metad_retention_lag_seconds{store}': [
    'How long the `files` of this node or its `sql` history have kept data that is behind a horizon.',
    () => {
      const { fileLagMs, sqlLagMs } = retention();
      return [
        ['files', fileLagMs / 1_000],
        ['sql', sqlLagMs / 1_000],
      ];
    },
  ],
});
