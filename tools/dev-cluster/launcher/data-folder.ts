import { mkdir, open, readdir, readFile, readlink, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { DirectoryError, rejectLegacyDataDirectory } from '@metad/raft';
import { migrationInstructions } from './first-release-folder.js';
import { UsageError } from './launch-options.js';

/**
 * Locks the data folder so that two launchers cannot run the same cluster, and returns the function
 * that unlocks the folder. A stale lock from a process that has exited is replaced. Throws before
 * writing anything if the folder holds data in the format of release 0.1.
 */
export async function lockDataFolder(folder: string): Promise<() => Promise<void>> {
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
  const file = join(folder, 'launcher.pid');
  for (let attempt = 0; attempt < 3; attempt += 1) {
    try {
      const claim = await open(file, 'wx');
      await claim.writeFile(String(process.pid));
      await claim.close();
      return () => rm(file, { force: true });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    }
    const owner = Number(await readFile(file, 'utf8').catch(() => '0'));
    if (await isLauncher(owner)) {
      throw new UsageError(
        `${folder} is in use by the launcher with process id ${owner}: ` +
          'stop that one, or choose another folder with --data',
      );
    }
    await rm(file, { force: true });
  }
  throw new UsageError(
    `cannot lock ${folder}: other launchers are starting on it at the same time`,
  );
}

/**
 * True if the pid belongs to a running launcher. If /proc shows a program other than Node.js, the
 * pid has been reused.
 */
async function isLauncher(pid: number): Promise<boolean> {
  if (!Number.isInteger(pid) || pid <= 0 || pid === process.pid) return false;
  try {
    process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
  const program = await readlink(`/proc/${pid}/exe`).catch(() => process.execPath);
  return basename(program) === basename(process.execPath);
}
