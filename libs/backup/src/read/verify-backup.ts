import { allRestorableTimeRanges, BackupFault, type BackupManifest } from '../manifest.js';
import { describeMissingEntry, findMissingEntry, openUserLogs } from './backup-cut.js';
import { verifyBlockChecksums } from './check-blocks.js';
import { readBackup, type OpenedBackup, type ReadBackupOptions } from './open-backup.js';
import { replayBackup, type BackupReplayOptions } from './replay.js';
import { openBackupStores } from './stores.js';

export interface VerifyOptions
  extends ReadBackupOptions, Pick<BackupReplayOptions, 'clock' | 'program'> {
  /** True to also replay every entry and compare the resulting state with the snapshots. */
  readonly withReplay?: boolean;
  readonly onReplay?: (entries: number, total: number) => void;
  /** Runs when all checks except the replay have passed. */
  readonly beforeReplay?: (opened: OpenedBackup) => Promise<void>;
}

/**
 * Reads a whole backup, verifies all its file and block checksums, and checks that each of its time
 * ranges has a consistent cut. Throws `BackupFault`.
 */
export function verifyBackup(place: string, options: VerifyOptions): Promise<BackupManifest> {
  const { withReplay, onReplay } = options;
  return readBackup(place, options, async (opened) => {
    await verifyBlockChecksums(opened, options);
    await verifyCuts(opened, options);
    await options.beforeReplay?.(opened);
    const replay = { ...options, ...(onReplay && { onProgress: onReplay }) };
    if (withReplay === true) await replayBackup(opened, replay);
    return opened.manifest;
  });
}

async function verifyCuts(opened: OpenedBackup, options: VerifyOptions): Promise<void> {
  const { manifest } = opened;
  const stores = openBackupStores(opened, options.clock, options.fileSystem);
  for (const range of [null, ...allRestorableTimeRanges(manifest)]) {
    const logs = await openUserLogs(manifest, stores, range && Date.parse(range.from));
    const isLatestAgain = range !== null && !logs.some(({ endsAtGap }) => endsAtGap);
    const missing = isLatestAgain ? null : await findMissingEntry(logs);
    if (missing === null) continue;
    const times = range ? `the times from ${range.from} to ${range.until}` : 'the latest state';
    throw new BackupFault(
      `${times} can be restored only with --keep-partial-transactions: ${describeMissingEntry(missing)}`,
    );
  }
}
