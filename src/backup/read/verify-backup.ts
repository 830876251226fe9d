import type { BackupManifest } from '../manifest.js';
import { verifyBlockChecksums } from './check-blocks.js';
import { readBackup, type ReadBackupOptions } from './open-backup.js';
import { replayBackup, type BackupReplayOptions } from './replay.js';

interface VerifyOptions extends ReadBackupOptions, Pick<BackupReplayOptions, 'clock' | 'program'> {
  /** True to also replay every entry and compare the resulting state with the snapshots. */
  readonly withReplay?: boolean;
  readonly onReplay?: (entries: number, total: number) => void;
}

/** Reads a whole backup and verifies all its file and block checksums. Throws `BackupFault`. */
export function verifyBackup(place: string, options: VerifyOptions): Promise<BackupManifest> {
  const { withReplay, onReplay } = options;
  return readBackup(place, options, async (opened) => {
    await verifyBlockChecksums(opened, options);
    const replay = { ...options, ...(onReplay && { onProgress: onReplay }) };
    if (withReplay === true) await replayBackup(opened, replay);
    return opened.manifest;
  });
}
