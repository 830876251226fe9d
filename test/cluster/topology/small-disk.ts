import { execFileSync } from 'node:child_process';
import { mkdirSync, openSync, closeSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';

/** A small tmpfs that tests can fill completely. Requires permission to mount. */
export class SmallDisk {
  private mounted = true;

  private constructor(readonly folder: string) {}

  /** Mounts the disk, or returns null if the current user may not mount file systems. */
  static mount(folder: string, megabytes: number): SmallDisk | null {
    mkdirSync(folder, { recursive: true });
    const options = ['-t', 'tmpfs', '-o', `size=${megabytes}m`, 'tmpfs', folder];
    try {
      execFileSync('mount', options, { stdio: 'ignore' });
    } catch {
      return null;
    }
    const disk = new SmallDisk(folder);
    process.once('exit', disk.unmount);
    return disk;
  }

  private get filler(): string {
    return join(this.folder, 'filler');
  }

  fill(): void {
    const file = openSync(this.filler, 'w');
    try {
      for (let size = 1 << 20; size >= 512; size >>= 1) this.append(file, Buffer.alloc(size, 1));
    } finally {
      closeSync(file);
    }
  }

  free(): void {
    rmSync(this.filler, { force: true });
  }

  /** Unmounts the disk. Idempotent, because it is also called when the process exits. */
  readonly unmount = (): void => {
    if (!this.mounted) return;
    this.mounted = false;
    process.off('exit', this.unmount);
    execFileSync('umount', ['-l', this.folder], { stdio: 'ignore' });
  };

  /** Appends blocks to the file until the disk is full. */
  private append(file: number, block: Buffer): void {
    try {
      for (;;) if (writeSync(file, block) < block.length) return;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    }
  }
}
