import type * as Fs from 'node:fs';

type FileSystem = Pick<
  typeof Fs,
  'openSync' | 'closeSync' | 'readSync' | 'writeSync' | 'fstatSync' | 'ftruncateSync'
>;

/** The file content and size from before an unsynced write. */
interface Before {
  readonly sequence: number;
  readonly position: number;
  readonly bytes: Buffer;
  readonly fileSize: number;
}

/** A file tracked by inode, because its name can change: a prepared segment is renamed on use. */
interface Tracked {
  readonly inode: number;
  /** The tracker's own file descriptor, used to save and restore content. */
  readonly own: number;
  before: Before[];
  open: number;
}

/**
 * Records the content that each unsynced write replaces in the files under one folder, so that the
 * writes can be reverted. Memory use grows with the unsynced data, which is normally one batch.
 * Linux only, because open files are reopened through /proc/self/fd.
 */
export class UnsyncedWrites {
  private readonly descriptors = new Map<number, Tracked>();
  private readonly inodes = new Map<number, Tracked>();
  private sequence = 0;

  constructor(
    private readonly folder: string,
    private readonly fs: FileSystem,
  ) {}

  opened(descriptor: number, path: string, flags: string | number): void {
    const reading = flags === 'r' || flags === 0;
    if (reading || !path.startsWith(this.folder)) return;
    const { ino } = this.fs.fstatSync(descriptor);
    const tracked = this.inodes.get(ino) ?? this.track(ino, descriptor);
    tracked.open += 1;
    this.descriptors.set(descriptor, tracked);
  }

  closed(descriptor: number): void {
    const tracked = this.descriptors.get(descriptor);
    if (!tracked) return;
    this.descriptors.delete(descriptor);
    tracked.open -= 1;
    if (tracked.open > 0 || tracked.before.length > 0) return;
    this.inodes.delete(tracked.inode);
    this.fs.closeSync(tracked.own);
  }

  /** Saves the bytes that a write will replace. A null `position` is treated as an append. */
  writing(descriptor: number, length: number, position: number | null): void {
    const tracked = this.descriptors.get(descriptor);
    if (!tracked) return;
    const fileSize = this.fs.fstatSync(descriptor).size;
    const at = position ?? fileSize;
    const bytes = Buffer.alloc(length);
    const found = this.fs.readSync(tracked.own, bytes, 0, length, at);
    this.sequence += 1;
    const { sequence } = this;
    tracked.before.push({ sequence, position: at, bytes: bytes.subarray(0, found), fileSize });
  }

  /**
   * Forgets writes beyond the new length. Truncation itself is treated as durable, because file
   * systems order it with later syncs.
   */
  truncating(descriptor: number, length: number): void {
    const tracked = this.descriptors.get(descriptor);
    if (tracked) tracked.before = tracked.before.filter(({ position }) => position < length);
  }

  /** Returns a marker for all writes so far, to pass to `synced`. */
  mark(): number {
    return this.sequence;
  }

  synced(descriptor: number, covered: number): void {
    const tracked = this.descriptors.get(descriptor);
    if (tracked) tracked.before = tracked.before.filter(({ sequence }) => sequence > covered);
  }

  /** Reverts all unsynced writes, newest first, so that the oldest content is restored last. */
  takeBack(): void {
    for (const { own, before } of this.inodes.values()) {
      for (const { position, bytes, fileSize } of [...before].reverse()) {
        this.fs.writeSync(own, bytes, 0, bytes.length, position);
        this.fs.ftruncateSync(own, fileSize);
      }
    }
  }

  get count(): number {
    return [...this.inodes.values()].reduce((sum, { before }) => sum + before.length, 0);
  }

  private track(inode: number, descriptor: number): Tracked {
    const own = this.fs.openSync(`/proc/self/fd/${descriptor}`, 'r+');
    const tracked: Tracked = { inode, own, before: [], open: 0 };
    this.inodes.set(inode, tracked);
    return tracked;
  }
}
