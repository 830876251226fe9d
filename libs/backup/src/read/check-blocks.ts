import { realFileSystem, verifyArchive, verifySnapshots } from '@metad/raft';
import type { OpenedBackup, ReadBackupOptions } from './open-backup.js';
import { BackupFault } from '../manifest.js';

/** Verifies the checksum of every block in an opened backup. Throws `BackupFault` on a mismatch. */
export async function verifyBlockChecksums(
  { directory, manifest }: OpenedBackup,
  { fileSystem = realFileSystem }: Pick<ReadBackupOptions, 'fileSystem'> = {},
): Promise<void> {
  const found = [
    ...verifySnapshots(fileSystem, directory).map((each) => ['snapshots', each] as const),
    ...(await verifyArchive(fileSystem, directory)).map((each) => ['archive', each] as const),
  ];
  for (const [folder, { file, fault }] of found) {
    const isPart = Object.hasOwn(manifest.files, `${folder}/${file}`);
    if (isPart && fault !== null) throw new BackupFault(fault);
  }
}
