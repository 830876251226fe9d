import { CheckFailedError } from '@metad/terminal/errors.js';
import { stringFlag, booleanFlag } from '../flags.js';
import type { MetactlSession } from '../session/metactl-session.js';
import { resolveBackupLocation } from './backup-location.js';

/** Flags of irreversible subcommands, which create a backup before they change anything. */
export const BACKUP_BEFORE_CHANGE_FLAGS = {
  backup: stringFlag('<place>', 'location of the backup to create first (default: METAD_BACKUP)'),
  noBackup: booleanFlag('do not create a backup first'),
};

/**
 * Creates a backup before an irreversible change. Throws `UsageError` if neither a backup location
 * nor `--no-backup` is given.
 */
export async function backUpBeforeChange(
  session: MetactlSession,
  { backup, noBackup }: { readonly backup?: string; readonly noBackup?: true },
): Promise<void> {
  if (noBackup === true) return;
  const hint = 'This change cannot be undone: pass --backup <place> or --no-backup, or';
  const place = resolveBackupLocation(backup, hint);
  const { backUpWithProgress: makeIn } = await import('./backup.js');
  const { damage } = await makeIn(session, place);
  if (damage !== null)
    throw new CheckFailedError(
      `nothing was changed, because the backup ${place} is damaged: ${damage}`,
    );
  session.printer.note(`backed up in ${place}`);
}
