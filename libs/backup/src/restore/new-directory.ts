import { existsSync } from 'node:fs';
import { chown, lstat, mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { isUnusedDirectory, realFileSystem } from '@metad/raft';
import { changeOwnerOfContents, createOwnedDirectory, type FileOwner } from './file-owner.js';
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
/** True for the files of a data directory that a restore writes, including unfinished ones. */
const isNodeFile = (name: string): boolean =>
  /^(log|archive|snapshots|(metad\.stamp(\.copy)?|identity(\.as-of)?|marks|sessions)(\.tmp)?)$/.test(
    name,
  );
/** Name of the folder in the staging directory in which a migration keeps its converted backup. */
export const CONVERTED_BACKUP_FOLDER = 'converted';
/** Name of the folder in the staging directory that holds the partitions of a layout that is replaced. */
export const FORMER_LAYOUT_FOLDER = 'former-layout';
const SCRATCH_FOLDERS = [CONVERTED_BACKUP_FOLDER, FORMER_LAYOUT_FOLDER];

export interface NewDirectory {
  readonly directory: string;
  /** The user who gets the files, if that is not the user of this process. */
  readonly owner?: FileOwner | undefined;
}

/**
 * Creates a data directory completely or not at all, after removing the remains of an interrupted
 * attempt, or the files of a node that has never joined a cluster. Throws `RestoreRefused` if the
 * directory contains other data.
 */
export async function createDataDirectory<Result>(
  { directory, owner }: NewDirectory,
  fill: (work: string) => Promise<Result>,
): Promise<Result> {
  if (owner) await createOwnedDirectory(directory, owner);
  await mkdir(directory, { recursive: true });
  const release = realFileSystem.lock(directory);
  const work = join(directory, WORK);
  try {
    await clear(directory);
    await mkdir(work);
    const result = await fill(work);
    if (owner) {
      await changeOwnerOfContents(work, owner);
      await chown(directory, owner.uid, owner.gid);
    }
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
  if (held.length === 0 || (await isInterruptedRestore(directory, held))) return;
  // A node that waits for a cluster has already created its files.
  if (held.every((name) => name === WORK || isNodeFile(name)) && isUnusedDirectory(directory))
    return;
  const what = held.slice(0, 3).join(', ');
  throw new RestoreRefused(
    `${directory} is not empty (it contains ${what}): specify an empty directory`,
  );
}

/**
 * Returns true if a directory holds only the remains of a restore or migration. Both create the
 * staging directory first, and move `metad.stamp` into place last.
 */
async function isInterruptedRestore(directory: string, names: readonly string[]): Promise<boolean> {
  const work = join(directory, WORK);
  if (!names.includes(WORK) || names.includes(STAMP) || !(await lstat(work)).isDirectory())
    return false;
  const staged = await readdir(work);
  return (
    names.every((name) => name === WORK || isNodeFile(name)) &&
    staged.every((name) => SCRATCH_FOLDERS.includes(name) || isNothing(name) || isNodeFile(name))
  );
}

async function clear(directory: string): Promise<void> {
  await checkRestoreTarget(directory);
  const files = (await readdir(directory)).filter(isNodeFile);
  // The staging directory and a missing `metad.stamp` mark the other files as remains, so that the
  // next attempt can continue an interrupted deletion.
  await mkdir(join(directory, WORK), { recursive: true });
  for (const name of [...inOrder(files).toReversed(), WORK])
    await rm(join(directory, name), { recursive: true, force: true });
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
