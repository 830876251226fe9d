import { DirectoryError } from './directory-stamp.js';
import type { DirectoryFault } from './directory-stamp.js';

type Known = readonly [code: DirectoryFault, what: string, remedy: string];

const KNOWN: Readonly<Record<string, Known>> = {
  ENOSPC: ['NO_SPACE', 'its file system is full', 'free some space, then start again'],
  EDQUOT: ['NO_SPACE', 'its quota is used up', 'free some space, then start again'],
  EACCES: ['NO_ACCESS', 'permission was denied', 'check owner and permissions'],
  EPERM: ['NO_ACCESS', 'permission was denied', 'check owner and permissions'],
  EROFS: ['READ_ONLY', 'its file system is read-only', 'mount it writable'],
  ENOTDIR: ['NOT_A_DIRECTORY', 'a part of the path is a file', 'check METAD_DATA_DIR'],
  EEXIST: ['NOT_A_DIRECTORY', 'the path is a file, not a directory', 'check METAD_DATA_DIR'],
  EIO: ['DISK_FAULT', 'its disk reports an error', 'look at the system log and replace the disk'],
};

/** Returns the Node.js error code (such as ENOSPC) of an error or of its cause. */
function codeOf(fault: unknown): string | null {
  if (typeof fault !== 'object' || fault === null) return null;
  const { code, cause } = fault as NodeJS.ErrnoException;
  return typeof code === 'string' ? code : codeOf(cause);
}

/**
 * Converts a system error from opening a data directory (disk full, no permission and so on) into a
 * `DirectoryError` that tells the operator what to do. Returns other errors unchanged.
 */
export function directoryFault(fault: unknown, directory: string): unknown {
  const known = KNOWN[codeOf(fault) ?? ''];
  if (known === undefined || fault instanceof DirectoryError) return fault;
  const [code, what, remedy] = known;
  const detail = (fault as Error).message;
  return new DirectoryError(
    code,
    `the data directory ${directory} cannot be opened: ${what} (${detail}). To fix this, ${remedy}`,
    { cause: fault },
  );
}
