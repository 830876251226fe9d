import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readWholeFile, realFileSystem } from '@metad/raft';
import { BackupFault, MANIFEST_FILE_NAME, type BackupManifest } from '../manifest.js';
import { S3BackupLocation } from '../s3/s3-backup-location.js';
import type { ReadBackupOptions } from './open-backup.js';

/** A local directory or S3 location from which a backup is read. */
export interface BackupLocation {
  /** Local directory that contains the backup's files after `download` has resolved. */
  readonly directory: string;
  /** Returns the text of the manifest. Throws `BackupFault` if there is none. */
  readManifestText(): Promise<string>;
  download(manifest: BackupManifest): Promise<void>;
  close(): Promise<void>;
}

/**
 * Opens a backup location, which is a path or `s3://bucket/prefix`. Files from S3 are downloaded to
 * a temporary directory, which is deleted when the location is closed.
 */
export async function openBackupLocation(
  place: string,
  options: ReadBackupOptions,
): Promise<BackupLocation> {
  const { fileSystem = realFileSystem, secret } = options;
  const whole = async (sealed: string | null): Promise<string> => {
    if (sealed !== null) return sealed;
    const message = `${place} contains no complete backup: ${MANIFEST_FILE_NAME} is missing`;
    throw new BackupFault(message, { code: 'NO_BACKUP' });
  };
  const remote = S3BackupLocation.at(place, secret);
  if (remote === null) {
    const read = (): string | null => {
      const bytes = readWholeFile(fileSystem, `${place}/${MANIFEST_FILE_NAME}`);
      return bytes && Buffer.from(bytes).toString('utf8');
    };
    const nothing = async (): Promise<void> => undefined;
    return {
      directory: place,
      readManifestText: () => whole(read()),
      download: nothing,
      close: nothing,
    };
  }
  const directory = await mkdtemp(join(tmpdir(), 'metad-backup-'));
  return {
    directory,
    readManifestText: async () => whole(await remote.readManifestText()),
    download: (manifest) => remote.downloadFiles(directory, manifest),
    close: () => rm(directory, { recursive: true, force: true }),
  };
}
