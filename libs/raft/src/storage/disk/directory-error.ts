import { DirectoryError } from './directory-stamp.js';
import type { DirectoryErrorCode } from './directory-stamp.js';

type KnownError = readonly [code: DirectoryErrorCode, what: string, remedy: string];

const KNOWN_ERRORS: Readonly<Record<string, KnownError>> = {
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
function errorCodeOf(error: unknown): string | null {
  if (typeof error !== 'object' || error === null) return null;
  const { code, cause } = error as NodeJS.ErrnoException;
  return typeof code === 'string' ? code : errorCodeOf(cause);
}

/**
 * Converts a system error from opening a data directory (disk full, no permission and so on) into a
 * `DirectoryError` that tells the operator what to do. Returns other errors unchanged.
 */
export function toDirectoryError(error: unknown, directory: string): unknown {
  const known = KNOWN_ERRORS[errorCodeOf(error) ?? ''];
  if (known === undefined || error instanceof DirectoryError) return error;
  const [code, what, remedy] = known;
  const detail = (error as Error).message;
  return new DirectoryError(
    code,
    `the data directory ${directory} cannot be opened: ${what} (${detail}). To fix this, ${remedy}`,
    { cause: error },
  );
}
