import { existsSync } from 'node:fs';
import { lstat, mkdir, mkdtemp, readdir, readlink, rename, rm, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

const lockPollMs = 250;

/** The age at which a lock or a staging folder counts as abandoned. */
export const creationMsMax = 900_000;

/**
 * Creates `folder` with `fill` unless it exists, and returns its path. Several processes may call
 * this at once. The content is written to a staging folder that is renamed when it is complete, so
 * no caller sees a part of it. The lock only saves concurrent callers from duplicate work.
 */
export async function createFolderOnce(
  folder: string,
  fill: (staging: string) => unknown,
): Promise<string> {
  const lock = `${folder}.lock`;
  await mkdir(dirname(folder), { recursive: true });
  while (!existsSync(folder)) {
    if (!(await tryLock(lock))) {
      await sleep(lockPollMs);
      continue;
    }
    try {
      await removeAbandonedStaging(dirname(folder));
      if (!existsSync(folder)) await create(folder, fill);
    } finally {
      await rm(lock, { force: true });
    }
  }
  return folder;
}

async function create(folder: string, fill: (staging: string) => unknown): Promise<void> {
  const staging = await mkdtemp(`${folder}.staging-${process.pid}-`);
  try {
    await fill(staging);
    await rename(staging, folder).catch((error: unknown) => {
      // Two callers can take over the same stale lock. The first complete folder is kept.
      if (!existsSync(folder)) throw error;
    });
  } finally {
    await rm(staging, { recursive: true, force: true });
  }
}

/** The lock is a symbolic link to the process id of its holder. A stale lock is removed. */
async function tryLock(lock: string): Promise<boolean> {
  try {
    await symlink(String(process.pid), lock);
    return true;
  } catch (error) {
    if (errorCode(error) !== 'EEXIST') throw error;
  }
  try {
    if (await isAbandoned(lock, Number(await readlink(lock)))) await rm(lock, { force: true });
  } catch (error) {
    if (errorCode(error) !== 'ENOENT') throw error;
  }
  return false;
}

async function removeAbandonedStaging(parent: string): Promise<void> {
  for (const name of await readdir(parent)) {
    const pid = /\.staging-(\d+)-/.exec(name)?.[1];
    const path = join(parent, name);
    if (pid === undefined || !(await isAbandoned(path, Number(pid)))) continue;
    // An orphaned npm may still be writing here. The next caller then removes what is left.
    await rm(path, { recursive: true, force: true }).catch(() => undefined);
  }
}

/**
 * True if the process that created `path` is gone. Also checks the file's age, because the process
 * id may have been reused.
 */
async function isAbandoned(path: string, pid: number): Promise<boolean> {
  try {
    process.kill(pid, 0);
  } catch (error) {
    if (errorCode(error) === 'ESRCH') return true;
  }
  const stats = await lstat(path).catch(() => null);
  return stats !== null && Date.now() - stats.mtimeMs > creationMsMax;
}

const errorCode = (error: unknown): string | undefined => (error as NodeJS.ErrnoException).code;
