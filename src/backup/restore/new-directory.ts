import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { realFileSystem } from '@metad/raft';
import { RestoreRefused } from './moment.js';

/** Below the directory, which may be a mount point: what is being made, until it is whole. */
const WORK = 'restoring';
const STAMP = 'metad.stamp';
/** What a new file system holds, and the lock that is taken meanwhile. */
const isNothing = (name: string): boolean => /^(lost\+found|lock(\..*)?)$/.test(name);

/**
 * Has a data directory made, whole or not at all. What an interrupted attempt has left is removed.
 * Throws `RestoreRefused` when the directory holds something else.
 */
export async function makeDirectory<Result>(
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
    await clear(directory).catch(() => undefined); // The next attempt does it, else.
    throw fault;
  } finally {
    release();
  }
}

/** Throws `RestoreRefused` unless a data directory can be made there. Changes nothing. */
export async function checkDirectory(directory: string): Promise<void> {
  const found = existsSync(directory) ? await readdir(directory) : [];
  const held = found.filter((name) => !isNothing(name));
  // The stamp is put in place last: without it, all the rest is from an interrupted attempt.
  if (held.length === 0 || (held.includes(WORK) && !held.includes(STAMP))) return;
  const what = held.slice(0, 3).join(', ');
  throw new RestoreRefused(`${directory} holds something (${what}): name an empty directory`);
}

async function clear(directory: string): Promise<void> {
  await checkDirectory(directory);
  for (const name of await readdir(directory)) {
    if (!isNothing(name)) await rm(join(directory, name), { recursive: true });
  }
}

/** A node that is started on a part of them finds a log without a stamp, and refuses. */
function inOrder(names: readonly string[]): readonly string[] {
  const rank = (name: string): number => (name === 'log' ? 0 : name.startsWith(STAMP) ? 2 : 1);
  return [...names].sort((a, b) => rank(a) - rank(b));
}
