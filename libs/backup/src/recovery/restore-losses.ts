import type { Clock } from '@metad/foundation';
import { findConsistentCut } from '@metad/state-machine';
import { describeLosses, describeMissingEntry, openUserLogs } from '../read/backup-cut.js';
import type { OpenedBackup } from '../read/open-backup.js';
import { openBackupStores } from '../read/stores.js';

/** Describes which of the surviving entries a restore would drop. Returns no lines if it keeps all. */
export async function describeRestoreLosses(
  backup: Pick<OpenedBackup, 'directory' | 'manifest'>,
  clock: Clock,
): Promise<string[]> {
  const logs = await openUserLogs(backup.manifest, openBackupStores(backup, clock), null);
  const cut = await findConsistentCut(logs);
  if (cut.missing !== null) {
    return [
      `This backup can be restored only with --keep-partial-transactions: ${describeMissingEntry(cut.missing)}.`,
    ];
  }
  const losses = describeLosses(cut);
  if (losses.length === 0) return [];
  return [
    'Unless you restore with --keep-partial-transactions, the restore shortens these logs:',
    ...losses.map((loss) => `  ${loss}`),
  ];
}
