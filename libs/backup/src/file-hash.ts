import { createHash } from 'node:crypto';
import type { FileSystem } from '@metad/raft';

/** Size and checksum of a file, as recorded in the backup manifest. */
export interface FileSizeAndChecksum {
  readonly bytes: number;
  readonly sha256: string;
}

const pieceBytes = 1024 * 1024;

export function hashFile(fileSystem: FileSystem, path: string): FileSizeAndChecksum {
  const file = fileSystem.open(path, 'read');
  try {
    const hash = createHash('sha256');
    const piece = new Uint8Array(pieceBytes);
    let bytes = 0;
    for (;;) {
      const read = file.read(piece, bytes);
      if (read === 0) break;
      hash.update(piece.subarray(0, read));
      bytes += read;
    }
    return { bytes, sha256: hash.digest('hex') };
  } finally {
    file.close();
  }
}

/** Returns the size of a file in bytes, or null if it does not exist. */
export function fileSizeOrNull(fileSystem: FileSystem, path: string): number | null {
  try {
    const file = fileSystem.open(path, 'read');
    const bytes = file.size();
    file.close();
    return bytes;
  } catch (fault) {
    if ((fault as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw fault;
  }
}
