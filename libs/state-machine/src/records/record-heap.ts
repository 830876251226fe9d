import { invariant } from '@metad/foundation';
import { CHUNK_BYTES, ChunkPool, type Chunk } from '../off-heap/chunks.js';
import { DIED, PREFIX_BYTES, RecordImage } from './record-image.js';
import type { RecordName } from './record-names.js';
import type { RecordRows } from './record-rows.js';
import { endAt } from './stored-record.js';

/** So much may be dead in addition to half of what lives. */
const DEAD_BYTES_FREE = CHUNK_BYTES;

/**
 * The bytes of records, outside of the garbage collector's sight. Records are written one after
 * another into chunks and never changed, so that an image holds chunks and copies nothing. A
 * record that another one has replaced is dead where it lies; when more is dead than half of
 * what lives, the chunk with the least life in it is emptied: its living records are copied to
 * the end, and it is used again once no image holds it. So at most a third of the memory is dead,
 * and a change moves at most a few chunks.
 */
export class RecordHeap {
  private chunks: (Chunk | null)[] = [];
  /** Numbers of chunks that are gone. */
  private readonly gaps: number[] = [];
  private readonly pool = new ChunkPool();
  private newest = -1;
  private liveBytes = 0;
  private writtenBytes = 0;
  /** How many have been taken. */
  private images = 0;

  constructor(private readonly rows: RecordRows) {}

  /** Bytes of what rows point at, and of what they no longer do. */
  get bytes(): { readonly live: number; readonly dead: number } {
    return { live: this.liveBytes, dead: this.writtenBytes - this.liveBytes };
  }

  /** A chunk with room for a record of at most `bytesMax`: write it at `startIn`. */
  roomFor(bytesMax: number): Chunk {
    const needed = bytesMax + PREFIX_BYTES;
    const newest = this.chunks[this.newest];
    if (newest && newest.end + needed <= newest.bytes.length) return newest;
    return this.newChunk(needed);
  }

  /** Where in the chunk that `roomFor` gave the record begins. */
  startIn(chunk: Chunk): number {
    return chunk.end + PREFIX_BYTES;
  }

  /** The record that was written there is the row's from now on. Returns the bytes it takes. */
  commit(row: number): number {
    const chunk = this.chunks[this.newest] as Chunk;
    const { view, end } = chunk;
    const start = this.startIn(chunk);
    view.setUint32(end, row, true);
    view.setUint32(end + DIED, 0, true);
    chunk.end = endAt(view, start);
    const bytes = chunk.end - end;
    this.count(chunk, bytes);
    this.writtenBytes += bytes;
    this.rows.setPlace(row, this.newest, start);
    return bytes;
  }

  /**
   * The row's record is dead: before another one is written, or the row released. Returns the bytes
   * that it took.
   */
  drop(row: number): number {
    const number = this.rows.chunkOf(row);
    const chunk = this.chunk(number);
    const start = this.rows.offsetOf(row) - PREFIX_BYTES;
    chunk.view.setUint32(start + DIED, this.images + 1, true);
    const bytes = endAt(chunk.view, start + PREFIX_BYTES) - start;
    this.count(chunk, -bytes);
    if (chunk.live === 0 && number !== this.newest) this.remove(number);
    return bytes;
  }

  /** Makes room again; called when a change is complete, so that no row is without its record. */
  tidy(): void {
    while (this.writtenBytes - this.liveBytes > DEAD_BYTES_FREE + this.liveBytes / 2) {
      const number = this.leastAlive();
      if (number >= 0) this.empty(number);
      // What is dead lies in the newest: then that one is closed.
      else this.newChunk(0);
    }
  }

  chunk(number: number): Chunk {
    const chunk = this.chunks[number];
    invariant(chunk !== null && chunk !== undefined, 'a row points at bytes that are there');
    return chunk;
  }

  /** Sees to it that no image has the row's record where it lies from now on. */
  detach(row: number): void {
    if (this.chunk(this.rows.chunkOf(row)).holders > 1) this.move(row);
  }

  /** Of `count` records that bear these names. */
  image(names: readonly (RecordName | null)[], count: number): RecordImage {
    this.images += 1;
    return new RecordImage(this.pool.hold(this.chunks), this.images, names, count);
  }

  private count(chunk: Chunk, bytes: number): void {
    chunk.live += bytes;
    this.liveBytes += bytes;
  }

  private newChunk(needed: number): Chunk {
    const before = this.chunks[this.newest] ?? null;
    const chunk = this.pool.next(before, needed);
    const last = this.newest;
    this.newest = this.gaps.pop() ?? this.chunks.length;
    this.chunks[this.newest] = chunk;
    if (before?.live === 0) this.remove(last);
    return chunk;
  }

  /** The chunk with the least life in it, but for the newest; -1 when all others only live. */
  private leastAlive(): number {
    let [least, share] = [-1, 1];
    for (const [number, chunk] of this.chunks.entries()) {
      if (!chunk || number === this.newest) continue;
      const alive = chunk.live / chunk.end;
      if (alive < share) [least, share] = [number, alive];
    }
    return least;
  }

  /** Moves what lives in a chunk, which is gone then. */
  private empty(number: number): void {
    const chunk = this.chunk(number);
    const { view } = chunk;
    for (let at = 0, next: number; this.chunks[number] === chunk; at = next) {
      invariant(at < chunk.end, 'what lives in a chunk is found by walking it');
      next = endAt(view, at + PREFIX_BYTES);
      if (view.getUint32(at + DIED, true) === 0) this.move(view.getUint32(at, true));
    }
  }

  /** Copies the row's record to the end. */
  private move(row: number): void {
    const { bytes, view } = this.chunk(this.rows.chunkOf(row));
    const start = this.rows.offsetOf(row);
    const end = endAt(view, start);
    const into = this.roomFor(end - start);
    bytes.copy(into.bytes, this.startIn(into), start, end);
    this.drop(row);
    this.commit(row);
  }

  private remove(number: number): void {
    const chunk = this.chunk(number);
    this.chunks[number] = null;
    this.gaps.push(number);
    this.writtenBytes -= chunk.end;
    this.pool.letGo(chunk);
  }
}
