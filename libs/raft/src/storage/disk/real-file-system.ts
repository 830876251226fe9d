import * as fs from 'node:fs';
import { join } from 'node:path';
import type { DiskFile, FileSystem } from '../file-system-port.js';
import { describeLockHolder, acquireLockFile } from './lock-file.js';

const ZEROS = new Uint8Array(1024 * 1024);
/** The usual block size of a file system. */
const BLOCK_BYTES = 4_096;
const OPEN_FLAGS = { create: 'w+', write: 'r+', read: 'r' } as const;

/** Wraps one callback-style call of `node:fs` in a promise. */
function promisifyCall(call: (callback: (error: Error | null) => void) => void): Promise<void> {
  return new Promise((resolve, reject) => {
    call((error) => (error === null ? resolve() : reject(error)));
  });
}

/**
 * An open file on the real file system. The object forgets its file descriptor when it is closed.
 * The kernel reuses descriptor numbers, so a later call could otherwise write to or close an
 * unrelated file.
 */
class RealFile implements DiskFile {
  constructor(private held: number | null) {}

  private get descriptor(): number {
    if (this.held !== null) return this.held;
    throw Object.assign(new Error('EBADF: the file was closed'), { code: 'EBADF' });
  }

  /**
   * If a write ends inside a block that the page cache has evicted, the kernel first reads that block
   * from the disk, and the event loop waits. The write therefore fills the block where it may.
   */
  write(bytes: Uint8Array, position: number, unusedUntil = 0): void {
    const end = position + bytes.length;
    const padding = Math.min(Math.ceil(end / BLOCK_BYTES) * BLOCK_BYTES, unusedUntil) - end;
    let written =
      padding > 0
        ? fs.writevSync(this.descriptor, [bytes, ZEROS.subarray(0, padding)], position)
        : 0;
    while (written < bytes.length) {
      const left = bytes.length - written;
      written += fs.writeSync(this.descriptor, bytes, written, left, position + written);
    }
  }

  read(target: Uint8Array, position: number): number {
    let total = 0;
    while (total < target.length) {
      const left = target.length - total;
      const read = fs.readSync(this.descriptor, target, total, left, position + total);
      if (read === 0) break;
      total += read;
    }
    return total;
  }

  size(): number {
    return fs.fstatSync(this.descriptor).size;
  }

  truncate(size: number): void {
    fs.ftruncateSync(this.descriptor, size);
  }

  async allocate(bytes: number): Promise<void> {
    const { descriptor } = this;
    for (let at = 0; at < bytes; at += ZEROS.length) {
      const length = Math.min(ZEROS.length, bytes - at);
      await promisifyCall((callback) => fs.write(descriptor, ZEROS, 0, length, at, callback));
    }
    await promisifyCall((callback) => fs.fsync(descriptor, callback));
  }

  sync(): Promise<void> {
    const { descriptor } = this;
    return promisifyCall((callback) => fs.fdatasync(descriptor, callback));
  }

  syncBlocking(): void {
    fs.fdatasyncSync(this.descriptor);
  }

  close(): void {
    const { held } = this;
    this.held = null;
    if (held !== null) fs.closeSync(held);
  }
}

/** The `FileSystem` implementation that uses `node:fs`. */
export const realFileSystem: FileSystem = {
  ensureDirectory(path) {
    fs.mkdirSync(path, { recursive: true });
  },
  list(path) {
    try {
      return fs.readdirSync(path).sort();
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
      throw error;
    }
  },
  open(path, mode) {
    return new RealFile(fs.openSync(path, OPEN_FLAGS[mode]));
  },
  rename(from, to) {
    fs.renameSync(from, to);
  },
  remove(path) {
    fs.rmSync(path, { force: true });
  },
  async syncDirectory(path) {
    const descriptor = fs.openSync(path, 'r');
    try {
      await promisifyCall((callback) => fs.fsync(descriptor, callback));
    } finally {
      fs.closeSync(descriptor);
    }
  },
  freeBytes(path) {
    const { bavail, bsize } = fs.statfsSync(path);
    return bavail * bsize;
  },
  lock(path) {
    return acquireLockFile(join(path, 'lock'));
  },
  holder(path) {
    return describeLockHolder(join(path, 'lock'));
  },
};
