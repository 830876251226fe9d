import type { HistoryCopies } from '@metad/contract';
import type { LogEntryArchive } from '@metad/raft';
import type { MetricDefinitions } from '../../telemetry/metrics-registry.js';

/** Defines the metrics of the history. `counted` returns null until the copies have been counted. */
export function historyMetrics(
  counted: () => HistoryCopies | null,
  archive: () => LogEntryArchive,
): MetricDefinitions {
  return {
    metad_log_history_copies: [
      'Reachable members that have the least replicated log entry, in the log or in the archive.',
      () => counted()?.copies ?? 0,
    ],
    metad_log_history_copies_wanted: [
      'Copies that the history should have: 3, or the number of members if there are fewer. It is 0 until the node has counted the copies.',
      () => counted()?.wanted ?? 0,
    ],
    metad_log_archive_bytes: ['Size of the archive files.', () => archive().stats().bytes],
  };
}
