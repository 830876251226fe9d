/** A node cannot read the private files that root restores, so they are given to the node's user. */
import { existsSync, statSync } from 'node:fs';
import { lchown, mkdir, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';

export interface FileOwner {
  readonly uid: number;
  readonly gid: number;
}

/**
 * If this process runs as root, returns the first other user that owns one of the paths.
 *
 * A restore passes the data directory, that directory's parent and the settings file, in this
 * order.
 */
export function findUnprivilegedOwner(paths: readonly string[]): FileOwner | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const existing = paths.filter((path) => existsSync(path)).map((path) => statSync(path));
  const found = existing.find(({ uid }) => uid !== 0);
  return found && { uid: found.uid, gid: found.gid };
}

/** Creates a directory and its missing parents for `owner`. Existing directories are not changed. */
export async function createOwnedDirectory(directory: string, owner: FileOwner): Promise<void> {
  if (existsSync(directory)) return;
  await createOwnedDirectory(dirname(directory), owner);
  await mkdir(directory, { recursive: true });
  await lchown(directory, owner.uid, owner.gid);
}

export async function changeOwnerOfContents(directory: string, owner: FileOwner): Promise<void> {
  for (const name of await readdir(directory, { recursive: true }))
    await lchown(join(directory, name), owner.uid, owner.gid);
}
