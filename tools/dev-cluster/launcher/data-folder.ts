import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import {
  acquireLockFile,
  DirectoryError,
  LockedError,
  rejectLegacyDataDirectory,
} from '@metad/raft';
import { migrationInstructions } from './first-release-folder.js';
import { UsageError } from './launch-options.js';

/**
 * Locks the data folder so that two launchers cannot run the same cluster, and returns the function
 * that unlocks the folder. A stale lock from a process that has exited is replaced. Throws before
 * writing anything if the folder holds data in the format of release 0.1.
 */
export async function lockDataFolder(folder: string): Promise<() => void> {
  await mkdir(folder, { recursive: true });
  const nodes = (await readdir(folder)).filter((name) => /^n\d+$/.test(name));
  rejectLegacyDataDirectory(folder);
  try {
    for (const name of nodes) rejectLegacyDataDirectory(join(folder, name));
  } catch (error) {
    if (!(error instanceof DirectoryError) || !error.message.includes('metad release 0.1,'))
      throw error;
    throw new Error(`${error.message}\n\n${migrationInstructions(folder, nodes)}`, {
      cause: error,
    });
  }
  try {
    return acquireLockFile(join(folder, 'launcher.lock'));
  } catch (error) {
    if (!(error instanceof LockedError)) throw error;
    throw new UsageError(
      `another launcher runs in ${folder}: stop it, or choose another folder with --data (${error.message})`,
    );
  }
}
