import type { BackupFailure, BackupVerification } from '../backup-verification.js';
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

/** Returns the latest verification that any node reports for each place. */
export function latestBackupVerifications(
  nodes: readonly (Pick<NodeMetricsReport, 'backupVerifications'> | null)[],
): BackupVerification[] {
  const all = nodes.flatMap((figures) => figures?.backupVerifications ?? []);
  return [...new Map(all.sort((a, b) => a.at - b.at).map((one) => [one.place, one])).values()];
}

/** Returns the latest failure that any node reports for each place and step. */
export function latestBackupFailures(
  nodes: readonly (Pick<NodeMetricsReport, 'backupFailures'> | null)[],
): BackupFailure[] {
  const all = nodes.flatMap((figures) => figures?.backupFailures ?? []).sort((a, b) => a.at - b.at);
  return [...new Map(all.map((one) => [`${one.step} ${one.place}`, one])).values()];
}
