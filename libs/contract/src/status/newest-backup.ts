import type { NodeMetricsReport } from '../node-report/index.js';

/**
 * Returns the latest backup time that any node reports: 0 if there is no backup, null if unknown.
 */
export const latestReportedBackupTime = (
  nodes: readonly (Pick<NodeMetricsReport, 'backedUpUntil'> | null)[],
): number | null =>
  nodes
    .map((figures) => figures?.backedUpUntil ?? null)
    .reduce((a, b) => (a === null || b === null ? (a ?? b) : Math.max(a, b)), null);
