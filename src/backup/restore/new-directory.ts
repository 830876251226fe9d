import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { realFileSystem } from '@metad/raft';
import { RestoreRefused } from './restore-time.js';

/**
 * Name of the staging directory in which a restore builds its files. It lies inside the data
 * directory, because the data directory may be a mount point and files cannot be renamed across
 * file systems.
 */
const WORK = 'restoring';
const STAMP = 'metad.stamp';
/**
 * True for file names that are ignored when checking whether a directory is empty: `lost+found` and
 * lock files.
 */
const isNothing = (name: string): boolean => /^(lost\+found|lock(\..*)?)$/.test(name);
/** True for the names that a restore writes. It must delete nothing else. */
const isNodeFile = (name: string): boolean =>
  /^(log|archive|snapshots|(metad\.stamp|identity|marks|sessions)(\..*)?)$/.test(name);

/**
 * Creates a data directory completely or not at all, after removing the remains of an interrupted
 * attempt. Throws `RestoreRefused` if the directory contains other data.
 */
export async function createDataDirectory<Result>(
  directory: string,
  fill: (work: string) => Promise<Result>,
): Promise<Result> {
  await mkdir(directory, { recursive: true });
  const release = realFileSystem.lock(directory);
  const work = join(directory, WORK);
  try {
    await clear(directory);
    await mkdir(work);
    const result = await fill(work);
    for (const name of inOrder(await readdir(work))) {
      await rename(join(work, name), join(directory, name));
      await realFileSystem.syncDirectory(directory);
    }
    await rm(work, { recursive: true });
    return result;
  } catch (fault) {
    // If the cleanup fails, the next attempt repeats it.
    await clear(directory).catch(() => undefined);
    throw fault;
  } finally {
    release();
  }
}

/** Throws `RestoreRefused` unless the path can become a new data directory. Changes nothing. */
export async function checkRestoreTarget(directory: string): Promise<void> {
  const found = existsSync(directory) ? await readdir(directory) : [];
  const held = found.filter((name) => !isNothing(name));
  // A restore moves `metad.stamp` into place last. If that file is missing and the staging
  // directory exists, the files are leftovers of an interrupted restore.
  if (held.length === 0) return;
  if (held.includes(WORK) && !held.includes(STAMP)) {
    const staged = await readdir(join(directory, WORK));
    if ([...held, ...staged].every((name) => name === WORK || isNothing(name) || isNodeFile(name)))
      return;
  }
  const what = held.slice(0, 3).join(', ');
  throw new RestoreRefused(
    `${directory} is not empty (it contains ${what}): specify an empty directory`,
  );
}

async function clear(directory: string): Promise<void> {
  await checkRestoreTarget(directory);
  for (const name of await readdir(directory)) {
    if (!isNothing(name)) await rm(join(directory, name), { recursive: true });
  }
}

/**
 * Sorts restored files into the order in which they are moved into the data directory: the log
 * first and `metad.stamp` last. If the move is interrupted, a node then finds a log without that
 * file and refuses to start.
 */
function inOrder(names: readonly string[]): readonly string[] {
  const rank = (name: string): number => (name === 'log' ? 0 : name.startsWith(STAMP) ? 2 : 1);
  return [...names].sort((a, b) => rank(a) - rank(b));
}
