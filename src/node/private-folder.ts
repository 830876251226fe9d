import { chmodSync, lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

const OTHERS = 0o077;

/**
 * `closed` counts the files and directories that were made private. `open` counts the files whose
 * permissions could not be changed.
 */
interface PermissionCounts {
  closed: number;
  open: number;
}

/**
 * Removes all group and other permissions from a directory and its contents. Symbolic links are
 * skipped.
 */
export function restrictToOwner(folder: string): PermissionCounts {
  const found = { closed: 0, open: 0 };
  visit(folder, found);
  return found;
}

function visit(path: string, found: PermissionCounts): void {
  const entry = lstatSync(path, { throwIfNoEntry: false });
  if (entry === undefined || !(entry.isDirectory() || entry.isFile())) return;
  if ((entry.mode & OTHERS) !== 0) {
    const isClosed = tried(() => chmodSync(path, entry.mode & 0o700));
    if (isClosed) found.closed += 1;
    // Count only files, because the root directory of a volume may belong to the system.
    else if (entry.isFile()) found.open += 1;
  }
  if (!entry.isDirectory()) return;
  tried(() => readdirSync(path).forEach((name) => visit(join(path, name), found)));
}

/**
 * Runs `act` and returns false if permission is denied, as for a `lost+found` that another user
 * owns.
 */
function tried(act: () => void): boolean {
  try {
    act();
    return true;
  } catch (error) {
    if (['EPERM', 'EACCES', 'EROFS'].includes(String((error as { code?: string }).code)))
      return false;
    throw error;
  }
}
