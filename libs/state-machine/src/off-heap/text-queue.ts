import { invariant } from '@metad/foundation';
import { ChunkPool } from './chunks.js';
import type { OffHeapChunk } from './chunks.js';

/**
 * The location of a line in the queue is one number. Its upper 16 bits identify the memory chunk
 * (modulo 2¹⁶), and its lower 16 bits are the byte offset within the chunk.
 */
const OFFSET_BITS = 16;
const OFFSET_MASK = 0xffff;
const [NEWLINE, SPACE, ZERO] = [0x0a, 0x20, 0x30];

/** Snapshot of the lines in a text queue. The bytes stay valid until `release` is called. */
interface LinesSnapshot {
  readonly written: readonly Buffer[];
  release(): void;
}

/**
 * FIFO queue of text lines, stored as bytes in a few large off-heap chunks so that the lines add no
 * work for the garbage collector. The oldest lines are released one chunk at a time. A chunk is
 * reused only after all its lines are released and no snapshot pins it.
 *
 * Each line consists of a letter, a number, a space and text.
 */
export class TextQueue {
  /**
   * The memory chunks that hold the queued lines, oldest first. Chunks are numbered consecutively,
   * and `first` is the number of the oldest.
   */
  private readonly chunks: OffHeapChunk[] = [];
  private readonly pool = new ChunkPool();
  private first = 0;

  /**
   * Appends a line, which must end with a newline, to the queue. Returns the line's location, which
   * `lineAt` accepts.
   */
  push(line: string): number {
    let chunk = this.chunks[this.chunks.length - 1] ?? null;
    // A UTF-16 code unit needs at most three UTF-8 bytes. If the line fits into the chunk even at
    // that size, its exact byte length need not be computed.
    if (chunk === null || chunk.end + line.length * 3 > chunk.bytes.length) {
      const length = Buffer.byteLength(line);
      if (chunk === null || chunk.end + length > chunk.bytes.length) {
        chunk = this.pool.next(chunk, length);
        this.chunks.push(chunk);
      }
    }
    const offset = chunk.end;
    chunk.end += chunk.bytes.write(line, offset);
    return (((this.first + this.chunks.length - 1) << OFFSET_BITS) | offset) >>> 0;
  }

  /** Returns the queued line at `place` (a location returned by `push`), without its newline. */
  lineAt(place: number): string {
    const { bytes } = this.chunkOf(place);
    const from = place & OFFSET_MASK;
    return bytes.toString('utf8', from, bytes.indexOf(NEWLINE, from));
  }

  /**
   * Returns the number in the prefix of the queued line at `place`. Every line has the form
   * `<letter><number> <text>`.
   */
  numberAt(place: number): number {
    const { bytes } = this.chunkOf(place);
    let number = 0;
    for (let at = (place & OFFSET_MASK) + 1; bytes[at] !== SPACE; at += 1) {
      number = number * 10 + (bytes[at] as number) - ZERO;
    }
    return number;
  }

  /**
   * Frees the memory chunks that hold only lines older than the line at `place`. If `place` is
   * null, frees all chunks except the newest, which may still have room for more lines.
   */
  releaseBefore(place: number | null): void {
    const count = place === null ? this.chunks.length - 1 : this.nthOf(place);
    if (count <= 0) return;
    for (const gone of this.chunks.splice(0, count)) this.pool.release(gone);
    this.first += count;
  }

  /** Takes a snapshot of the queue, from the line at location `place` to the newest line. */
  imageFrom(place: number): LinesSnapshot {
    const chunks = this.chunks.slice(this.nthOf(place));
    const written = chunks.map(({ bytes, end }, nth) =>
      bytes.subarray(nth === 0 ? place & OFFSET_MASK : 0, end),
    );
    const held = this.pool.hold(chunks);
    return { written, release: () => held.release() };
  }

  private chunkOf(place: number): OffHeapChunk {
    const chunk = this.chunks[this.nthOf(place)];
    invariant(chunk !== undefined, 'a line must not be read after its chunk is released');
    return chunk;
  }

  private nthOf(place: number): number {
    return ((place >>> OFFSET_BITS) - this.first) & OFFSET_MASK;
  }
}
