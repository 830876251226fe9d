import { realFileSystem, type FileSystem } from '@metad/raft';
import { hashFile, fileSizeOrNull, type FileSizeAndChecksum } from '../file-hash.js';
import { BackupFault, verifyAndParseManifest, type BackupManifest } from '../manifest.js';
import { findAllBackedUpLogRanges } from './history.js';
import { openBackupLocation, type BackupLocation } from './backup-location.js';

export interface ReadBackupOptions {
  /** Secret with which the backup manifest was signed. */
  readonly secret?: string;
  readonly fileSystem?: FileSystem;
  readonly onProgress?: (bytes: number, total: number) => void;
}

/** A backup whose files have all been verified against the manifest. */
export interface OpenedBackup {
  /**
   * Local directory with the layout of a data directory. Only the files listed in the manifest
   * belong to the backup. The directory must not be modified.
   */
  readonly directory: string;
  readonly manifest: BackupManifest;
  close(): Promise<void>;
}

/**
 * Maximum number of attempts to read a backup. A concurrent backup run may merge archive files and
 * delete the originals during the read.
 */
const attemptsMax = 5;

/**
 * Opens a backup and verifies its manifest and files. `location` is a path or `s3://bucket/prefix`.
 * An S3 backup is downloaded to a temporary directory, which `close` removes. Throws `BackupFault`.
 */
export async function openBackup(
  location: string,
  options: ReadBackupOptions = {},
): Promise<OpenedBackup> {
  const origin = await openBackupLocation(location, options);
  try {
    return await readConsistently(origin, options, async (opened) => opened);
  } catch (fault) {
    await origin.close();
    throw fault;
  }
}

/** Opens and verifies a backup, runs `work` on it, and closes it. */
export async function readBackup<Result>(
  location: string,
  options: ReadBackupOptions,
  work: (opened: OpenedBackup) => Promise<Result>,
): Promise<Result> {
  const origin = await openBackupLocation(location, options);
  return readConsistently(origin, options, work).finally(() => origin.close());
}

/** Reads only the manifest of a backup. Throws `BackupFault`. */
export async function readManifest(
  location: string,
  options: ReadBackupOptions = {},
): Promise<BackupManifest> {
  const origin = await openBackupLocation(location, options);
  return verifyAndParseManifest(
    await origin.readManifestText().finally(() => origin.close()),
    options.secret,
  );
}

/**
 * Verifies a backup's files and runs `work` on them. If either step fails and a concurrent backup
 * run has replaced the manifest, starts again with the new manifest.
 */
async function readConsistently<Result>(
  origin: BackupLocation,
  options: ReadBackupOptions,
  work: (opened: OpenedBackup) => Promise<Result>,
): Promise<Result> {
  const { directory } = origin;
  const sound = new Set<string>();
  for (let attempt = 1; ; attempt += 1) {
    const sealed = await origin.readManifestText();
    const manifest = verifyAndParseManifest(sealed, options.secret);
    for (const { partition } of manifest.partitions) findAllBackedUpLogRanges(manifest, partition);
    try {
      await origin.download(manifest);
      await checkFiles(directory, manifest, options, sound);
      return await work({ directory, manifest, close: () => origin.close() });
    } catch (fault) {
      if (attempt === attemptsMax || (await origin.readManifestText()) === sealed) throw fault;
    }
  }
}

async function checkFiles(
  directory: string,
  { files }: BackupManifest,
  { fileSystem = realFileSystem, onProgress }: ReadBackupOptions,
  sound: Set<string>,
): Promise<void> {
  const total = Object.values(files).reduce((sum, { bytes }) => sum + bytes, 0);
  let done = 0;
  for (const [path, file] of Object.entries(files)) {
    const name = `${path} ${file.sha256}`;
    if (!sound.has(name)) checkFile(fileSystem, directory, path, file);
    sound.add(name);
    done += file.bytes;
    onProgress?.(done, total);
    // Yield to the event loop so that the progress can be displayed.
    await new Promise(setImmediate);
  }
}

function checkFile(
  fileSystem: FileSystem,
  directory: string,
  path: string,
  { bytes, sha256 }: FileSizeAndChecksum,
): void {
  const found = fileSizeOrNull(fileSystem, `${directory}/${path}`);
  if (found === null) throw new BackupFault(`${path} is missing in ${directory}`);
  if (found !== bytes) {
    throw new BackupFault(`${path} in ${directory} has ${found} bytes instead of ${bytes}`);
  }
  if (hashFile(fileSystem, `${directory}/${path}`).sha256 === sha256) return;
  throw new BackupFault(
    `${path} in ${directory} is damaged: its checksum differs from the one in the backup manifest`,
  );
}
