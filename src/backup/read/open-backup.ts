import { realFileSystem, type FileSystem } from '@metad/raft';
import { hashFile, sizeOf, type HashedFile } from '../file-hash.js';
import { BackupFault, openManifest, type BackupManifest } from '../manifest.js';
import { historyOf } from './history.js';
import { originOf, type Origin } from './origin.js';

export interface ReadingOptions {
  /** What the manifest was sealed with. */
  readonly secret?: string;
  readonly fileSystem?: FileSystem;
  readonly onProgress?: (bytes: number, total: number) => void;
}

/** A backup whose every byte is as it was written. */
export interface OpenedBackup {
  /**
   * A folder of this machine, laid out as a data directory. Only the files that the manifest names
   * are the backup's. Nothing may be changed in it.
   */
  readonly directory: string;
  readonly manifest: BackupManifest;
  close(): Promise<void>;
}

/** A backup that is gone on with while it is read drops files that it has joined. */
const attemptsMax = 5;

/**
 * Checks manifest and files of a backup. `place`: a path, or `s3://bucket/prefix`, of which a copy
 * is made that `close` removes. Throws `BackupFault`.
 */
export async function openBackup(
  place: string,
  options: ReadingOptions = {},
): Promise<OpenedBackup> {
  const origin = await originOf(place, options);
  try {
    return await settled(origin, options, async (opened) => opened);
  } catch (fault) {
    await origin.close();
    throw fault;
  }
}

/** The same, then does `work`, and closes it. */
export async function readBackup<Result>(
  place: string,
  options: ReadingOptions,
  work: (opened: OpenedBackup) => Promise<Result>,
): Promise<Result> {
  const origin = await originOf(place, options);
  return settled(origin, options, work).finally(() => origin.close());
}

/** What a backup says it has; nothing but the manifest is read. Throws `BackupFault`. */
export async function readManifest(
  place: string,
  options: ReadingOptions = {},
): Promise<BackupManifest> {
  const origin = await originOf(place, options);
  return openManifest(await origin.sealed().finally(() => origin.close()), options.secret);
}

/** All of it anew when the backup is replaced meanwhile. */
async function settled<Result>(
  origin: Origin,
  options: ReadingOptions,
  work: (opened: OpenedBackup) => Promise<Result>,
): Promise<Result> {
  const { directory } = origin;
  const sound = new Set<string>();
  for (let attempt = 1; ; attempt += 1) {
    const sealed = await origin.sealed();
    const manifest = openManifest(sealed, options.secret);
    for (const { partition } of manifest.partitions) historyOf(manifest, partition);
    try {
      await origin.bring(manifest);
      await checkFiles(directory, manifest, options, sound);
      return await work({ directory, manifest, close: () => origin.close() });
    } catch (fault) {
      if (attempt === attemptsMax || (await origin.sealed()) === sealed) throw fault;
    }
  }
}

async function checkFiles(
  directory: string,
  { files }: BackupManifest,
  { fileSystem = realFileSystem, onProgress }: ReadingOptions,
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
    await new Promise(setImmediate); // Whoever shows the progress gets a turn.
  }
}

function checkFile(
  fileSystem: FileSystem,
  directory: string,
  path: string,
  { bytes, sha256 }: HashedFile,
): void {
  const found = sizeOf(fileSystem, `${directory}/${path}`);
  if (found === null) throw new BackupFault(`${path} is missing in ${directory}`);
  if (found !== bytes) {
    throw new BackupFault(`${path} in ${directory} has ${found} bytes instead of ${bytes}`);
  }
  if (hashFile(fileSystem, `${directory}/${path}`).sha256 === sha256) return;
  throw new BackupFault(`${path} in ${directory} is damaged: its checksum differs`);
}
