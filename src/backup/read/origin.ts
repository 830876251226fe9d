import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readWhole, realFileSystem } from '@metad/raft';
import { BackupFault, MANIFEST, type BackupManifest } from '../manifest.js';
import { S3Place } from '../s3/s3-place.js';
import type { ReadingOptions } from './open-backup.js';

/** A local directory or S3 location from which a backup is read. */
export interface Origin {
  /** Local directory that contains the backup's files after `download` has resolved. */
  readonly directory: string;
  /** Returns the text of the manifest. Throws `BackupFault` if there is none. */
  sealed(): Promise<string>;
  bring(manifest: BackupManifest): Promise<void>;
  close(): Promise<void>;
}

/**
 * Opens a backup location, which is a path or `s3://bucket/prefix`. Files from S3 are kept in a
 * temporary directory until it is closed.
 */
export async function originOf(place: string, options: ReadingOptions): Promise<Origin> {
  const { fileSystem = realFileSystem, secret } = options;
  const whole = async (sealed: string | null): Promise<string> => {
    if (sealed !== null) return sealed;
    const message = `${place} contains no complete backup: ${MANIFEST} is missing`;
    throw new BackupFault(message, { code: 'NO_BACKUP' });
  };
  const remote = S3Place.at(place, secret);
  if (remote === null) {
    const read = (): string | null => {
      const bytes = readWhole(fileSystem, `${place}/${MANIFEST}`);
      return bytes && Buffer.from(bytes).toString('utf8');
    };
    const nothing = async (): Promise<void> => undefined;
    return { directory: place, sealed: () => whole(read()), bring: nothing, close: nothing };
  }
  const directory = await mkdtemp(join(tmpdir(), 'metad-backup-'));
  return {
    directory,
    sealed: async () => whole(await remote.sealed()),
    bring: (manifest) => remote.bring(directory, manifest),
    close: () => rm(directory, { recursive: true, force: true }),
  };
}
