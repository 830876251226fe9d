import { invariant } from '@metad/foundation';
import { ChunkPool } from './chunks.js';
import type { Chunk } from './chunks.js';

/** A place is the number of a chunk, modulo 2¹⁶, and an offset in it. */
const OFFSET_BITS = 16;
const OFFSET_MASK = 0xffff;
const [NEWLINE, SPACE, ZERO] = [0x0a, 0x20, 0x30];

/** Lines that stay as they are until the image is released. */
interface LinesImage {
  readonly written: readonly Buffer[];
  release(): void;
}

/**
 * Lines in the order of their coming, as bytes in a few large chunks: the oldest leave first, a
 * chunk at a time. What would be a handful of objects for each line is nothing to the garbage
 * collector here. What is written in a chunk stays until the whole chunk has left and no image
 * holds it; then it is used again.
 *
 * Each line is a letter, a number, a space, and text.
 */
export class TextQueue {
  /** Chunk `first` and those after it. */
  private readonly chunks: Chunk[] = [];
  private readonly pool = new ChunkPool();
  private first = 0;

  /** Returns the place of the line, which ends with a newline. */
  push(line: string): number {
    let chunk = this.chunks[this.chunks.length - 1] ?? null;
    // UTF-8 has at most three bytes for a unit of UTF-16: to count them all would cost a pass.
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

  /** The line at a place, without its end. */
  lineAt(place: number): string {
    const { bytes } = this.chunkOf(place);
    const from = place & OFFSET_MASK;
    return bytes.toString('utf8', from, bytes.indexOf(NEWLINE, from));
  }

  /** The number at the beginning of the line. */
  numberAt(place: number): number {
    const { bytes } = this.chunkOf(place);
    let number = 0;
    for (let at = (place & OFFSET_MASK) + 1; bytes[at] !== SPACE; at += 1) {
      number = number * 10 + (bytes[at] as number) - ZERO;
    }
    return number;
  }

  /** Lets the lines before `place` go, all where null; the newest chunk stays: it may have room. */
  letGoBefore(place: number | null): void {
    const count = place === null ? this.chunks.length - 1 : this.nthOf(place);
    if (count <= 0) return;
    for (const gone of this.chunks.splice(0, count)) this.pool.letGo(gone);
    this.first += count;
  }

  /** The line at `place` and all that have come after it. */
  imageFrom(place: number): LinesImage {
    const chunks = this.chunks.slice(this.nthOf(place));
    const written = chunks.map(({ bytes, end }, nth) =>
      bytes.subarray(nth === 0 ? place & OFFSET_MASK : 0, end),
    );
    const held = this.pool.hold(chunks);
    return { written, release: () => held.release() };
  }

  private chunkOf(place: number): Chunk {
    const chunk = this.chunks[this.nthOf(place)];
    invariant(chunk !== undefined, 'a line that is asked for has not been let go');
    return chunk;
  }

  private nthOf(place: number): number {
    return ((place >>> OFFSET_BITS) - this.first) & OFFSET_MASK;
  }
}
