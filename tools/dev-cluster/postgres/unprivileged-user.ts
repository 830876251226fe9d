import { createHash } from 'node:crypto';
import { lstatSync, readFileSync, type Stats } from 'node:fs';
import { chmod, chown, lstat, mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/** User and group ids under which PostgreSQL runs. Empty for the current user. */
export interface ProcessUserIds {
  readonly uid?: number;
  readonly gid?: number;
}

/**
 * Parent directory for the PostgreSQL data if the database user cannot access the requested folder.
 * It survives reboots and is accessible to all users.
 */
const sharedFolder = '/var/tmp';

/**
 * Returns the user for PostgreSQL, which cannot run as root. If this process is root, the user is
 * `postgres` or else `nobody`.
 */
export function unprivilegedUser(): ProcessUserIds {
  if (process.getuid?.() !== 0) return {};
  const users = readFileSync('/etc/passwd', 'utf8').split('\n');
  for (const name of ['postgres', 'nobody']) {
    const fields = users.find((line) => line.startsWith(`${name}:`))?.split(':');
    if (fields !== undefined) return { uid: Number(fields[2]), gid: Number(fields[3]) };
  }
  throw new Error('Postgres cannot run as root, and there is no user `postgres` or `nobody`');
}

/** Returns `folder` if the user can access it, and otherwise a substitute folder under /var/tmp. */
export async function dataFolderAccessibleToUser(
  folder: string,
  user: ProcessUserIds,
): Promise<string> {
  await mkdir(folder, { recursive: true, mode: 0o711 });
  if (user.uid === undefined) return folder;
  if (await canEnter(folder)) return folder;
  return reachableFolder(folder);
}

/** True if all users may traverse every directory on the path to this folder. */
async function canEnter(folder: string): Promise<boolean> {
  for (let path = folder; ; path = dirname(path)) {
    const { mode } = await lstat(path);
    if ((mode & 0o001) === 0) return false;
    if (path === dirname(path)) return true;
  }
}

/**
 * Returns a folder under /var/tmp whose name is derived from the original path. Anyone can write to
 * /var/tmp, so a folder that another user created under that name is rejected.
 */
async function reachableFolder(original: string): Promise<string> {
  const folder = substituteOf(original);
  await mkdir(folder, { mode: 0o711 }).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EEXIST') throw error;
  });
  if (!isPrivateFolder(await lstat(folder)))
    throw new Error(`cannot use ${folder}: it belongs to another user or is writable by others`);
  await chmod(folder, 0o711);
  return folder;
}

function substituteOf(original: string): string {
  const name = createHash('sha256').update(original).digest('hex').slice(0, 16);
  return join(sharedFolder, `metad-${name}`);
}

const isPrivateFolder = (found: Stats): boolean =>
  found.isDirectory() && found.uid === process.getuid?.() && (found.mode & 0o022) === 0;

/** Returns `folder` and, if an earlier start has made one, its substitute under /var/tmp. */
export function possibleDataFolders(folder: string): string[] {
  const substitute = substituteOf(folder);
  const found = lstatSync(substitute, { throwIfNoEntry: false });
  return found && isPrivateFolder(found) ? [folder, substitute] : [folder];
}

/** Changes the owner of a file or folder to the user that runs PostgreSQL. */
export async function chownToUser(user: ProcessUserIds, path: string): Promise<void> {
  if (user.uid !== undefined && user.gid !== undefined) await chown(path, user.uid, user.gid);
}
