import { chmodSync, lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';

const OTHERS = 0o077;

/** How many files and folders were open to others, and how many files still are: not our own. */
interface Tightened {
  closed: number;
  open: number;
}

/** Takes everybody but the owner their rights to a folder and all in it. Links are left alone. */
export function keepPrivate(folder: string): Tightened {
  const found = { closed: 0, open: 0 };
  visit(folder, found);
  return found;
}

function visit(path: string, found: Tightened): void {
  const entry = lstatSync(path, { throwIfNoEntry: false });
  if (entry === undefined || !(entry.isDirectory() || entry.isFile())) return;
  if ((entry.mode & OTHERS) !== 0) {
    const isClosed = tried(() => chmodSync(path, entry.mode & 0o700));
    if (isClosed) found.closed += 1;
    else if (entry.isFile()) found.open += 1; // A volume's own folder may be the system's.
  }
  if (!entry.isDirectory()) return;
  tried(() => readdirSync(path).forEach((name) => visit(join(path, name), found)));
}

/** False for what belongs to somebody else, such as `lost+found`. */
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
