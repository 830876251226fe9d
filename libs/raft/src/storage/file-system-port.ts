/**
 * The file system operations that storage needs. There are two implementations: the real file
 * system, and a simulated disk that loses unsynced data, tears writes, flips bits, fills up and
 * stalls. Paths are absolute. Errors carry a Node.js `code` such as ENOSPC or EIO.
 */
export interface FileSystem {
  /**
   * Creates a directory and any missing ancestors. A new directory survives a crash only after
   * `syncDirectory` is called on its parent.
   */
  ensureDirectory(path: string): void;
  /** Returns the sorted names in a directory, or an empty list if the directory does not exist. */
  list(path: string): string[];
  /**
   * Opens a file. Mode `create` replaces any existing file with an empty one. Modes `write` (read
   * and write) and `read` (read only) throw ENOENT if the file does not exist.
   */
  open(path: string, mode: 'create' | 'write' | 'read'): DiskFile;
  /** Renames a file atomically. The rename is durable after `syncDirectory`. */
  rename(from: string, to: string): void;
  /** Removes a file if it exists. The removal is durable after `syncDirectory`. */
  remove(path: string): void;
  /** Makes creations, renames and removals in this directory durable. */
  syncDirectory(path: string): Promise<void>;
  /** Returns the bytes available to this process on the file system that contains `path`. */
  freeBytes(path: string): number;
  /**
   * Locks a directory until this process exits or calls the returned function. Throws `LockedError`
   * if a live process holds the lock.
   */
  lock(path: string): () => void;
  /** Describes the live process that has locked the directory, or returns null. Writes nothing. */
  holder(path: string): string | null;
}

export interface DiskFile {
  /**
   * Writes all of `bytes` at `position`, or throws. The data is durable only after a sync. The write
   * may also put zeros after `bytes`, up to the offset `unusedUntil`.
   */
  write(bytes: Uint8Array, position: number, unusedUntil?: number): void;
  /** Reads into `target` from `position`. Returns the bytes read, fewer at the end of the file. */
  read(target: Uint8Array, position: number): number;
  size(): number;
  truncate(size: number): void;
  /**
   * Preallocates the file by writing `bytes` zeros and syncing them, without blocking the event
   * loop. Later overwrites then change no file metadata, so syncing them takes only one device
   * write.
   */
  allocate(bytes: number): Promise<void>;
  /**
   * Makes all earlier writes to the file durable. Do not retry a failed sync: the kernel may have
   * discarded the unwritten data, and the retry would falsely report success.
   */
  sync(): Promise<void>;
  /** Syncs the file on the calling thread, which is cheaper than `sync` on a fast device. */
  syncBlocking(): void;
  /** Closes the file. Closing again does nothing; any other call afterwards throws EBADF. */
  close(): void;
}

/** Thrown when another live process has locked the data directory. Nothing has been modified. */
export class LockedError extends Error {
  override readonly name = 'LockedError';
}

/** Reads a whole file. Returns null if the file does not exist. */
export function readWholeFile(fileSystem: FileSystem, path: string): Uint8Array | null {
  let file: DiskFile;
  try {
    file = fileSystem.open(path, 'read');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  try {
    const bytes = new Uint8Array(file.size());
    return bytes.subarray(0, file.read(bytes, 0));
  } finally {
    file.close();
  }
}

/** Writes a small file atomically and durably: temporary file, sync, rename, directory sync. */
export async function writeFileAtomically(
  fileSystem: FileSystem,
  directory: string,
  name: string,
  bytes: Uint8Array,
): Promise<void> {
  const temporary = `${directory}/${name}.tmp`;
  const file = fileSystem.open(temporary, 'create');
  try {
    file.write(bytes, 0);
    await file.sync();
  } finally {
    file.close();
  }
  fileSystem.rename(temporary, `${directory}/${name}`);
  await fileSystem.syncDirectory(directory);
}
