import type { Random } from '@metad/foundation';

const SECTOR_BYTES = 512;

/** Whether a crash keeps all unsynced writes, loses them all, or decides randomly for each. */
export type UnsyncedWriteOutcome = 'kept' | 'lost' | 'chance';

interface PendingWrite {
  readonly position: number;
  /** The bytes written, or null for a truncation. */
  readonly bytes: Uint8Array | null;
}

/** A file on the simulated disk, with separate cached and durable contents. */
export class SimulatedFile {
  private cached = new Uint8Array(0);
  private durable = new Uint8Array(0);
  private pending: PendingWrite[] = [];

  get size(): number {
    return this.cached.length;
  }

  get bytes(): Uint8Array {
    return this.cached;
  }

  write(bytes: Uint8Array, position: number): void {
    this.cached = written(this.cached, bytes, position);
    this.pending.push({ position, bytes: bytes.slice() });
  }

  truncate(size: number): void {
    this.cached = resized(this.cached, size);
    this.pending.push({ position: size, bytes: null });
  }

  /**
   * Starts a simulated fsync and returns a function that completes it. Only the writes made before
   * the start become durable.
   */
  beginSync(): () => void {
    const last = this.pending.at(-1);
    return () => {
      // An overlapping sync may have made some of the writes durable already.
      const covered = last === undefined ? 0 : this.pending.indexOf(last) + 1;
      for (const write of this.pending.splice(0, covered)) this.settle(write);
    };
  }

  /** Simulates a failed fsync: the kernel marks the pages clean, so they never become durable. */
  failSync(): void {
    this.pending = [];
  }

  /** Simulates a power loss, in which each unsynced write is kept, torn or lost. */
  crash(random: Random, fate: UnsyncedWriteOutcome): void {
    for (const write of this.pending) {
      if (fate === 'kept') this.settle(write);
      if (fate === 'chance') this.draw(write, random);
    }
    this.pending = [];
    this.cached = this.durable.slice();
  }

  private draw(write: PendingWrite, random: Random): void {
    const fate = random.below(3);
    if (fate === 0) return;
    if (fate === 1 || write.bytes === null) {
      this.settle(write);
      return;
    }
    const tear = random.below(2) > 0 ? tearAtPrefix : tearBySector;
    for (const part of tear(write, write.bytes, random)) this.settle(part);
  }

  /** Copies the file's cached contents or, with `isSynced`, only its durable contents. */
  clone(isSynced = false): SimulatedFile {
    const copy = new SimulatedFile();
    copy.cached = (isSynced ? this.durable : this.cached).slice();
    copy.durable = copy.cached.slice();
    return copy;
  }

  flipBit(byte: number, bit: number): void {
    for (const image of [this.cached, this.durable]) {
      if (byte < image.length) image[byte] = (image[byte] as number) ^ (1 << bit);
    }
  }

  private settle(write: PendingWrite): void {
    this.durable =
      write.bytes === null
        ? resized(this.durable, write.position)
        : written(this.durable, write.bytes, write.position);
  }
}

/** Tears a write by keeping a random prefix, which usually ends at a sector boundary. */
function tearAtPrefix(write: PendingWrite, bytes: Uint8Array, random: Random): PendingWrite[] {
  let kept = random.below(bytes.length + 1);
  if (random.below(3) > 0) {
    const end = write.position + kept;
    kept = Math.max(0, end - (end % SECTOR_BYTES) - write.position);
  }
  return [{ position: write.position, bytes: bytes.subarray(0, kept) }];
}

/**
 * Simulates a partial write in which a random subset of the sectors reaches the disk. This happens
 * on devices that write sectors out of order.
 */
function tearBySector(write: PendingWrite, bytes: Uint8Array, random: Random): PendingWrite[] {
  const kept: PendingWrite[] = [];
  let at = 0;
  while (at < bytes.length) {
    const position = write.position + at;
    const next = Math.min(bytes.length, at + SECTOR_BYTES - (position % SECTOR_BYTES));
    if (random.below(2) > 0) kept.push({ position, bytes: bytes.subarray(at, next) });
    at = next;
  }
  return kept;
}

function resized(image: Uint8Array<ArrayBuffer>, size: number): Uint8Array<ArrayBuffer> {
  if (size <= image.length) return image.slice(0, size);
  const grown = new Uint8Array(size);
  grown.set(image);
  return grown;
}

function written(
  image: Uint8Array<ArrayBuffer>,
  bytes: Uint8Array,
  position: number,
): Uint8Array<ArrayBuffer> {
  const end = position + bytes.length;
  const target = end > image.length ? resized(image, end) : image;
  target.set(bytes, position);
  return target;
}
