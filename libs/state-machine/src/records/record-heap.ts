import { invariant } from '@metad/foundation';
import { CHUNK_BYTES, ChunkPool, type OffHeapChunk } from '../off-heap/chunks.js';
import { TOMBSTONE_FIELD_OFFSET, RECORD_PREFIX_BYTES, RecordSnapshot } from './record-snapshot.js';
import type { KindAndNamespace } from './record-names.js';
import type { RecordRows } from './record-rows.js';
import { recordEndOffset } from './stored-record.js';

/**
 * Slack in the compaction threshold. The record heap is compacted when the bytes of replaced or
 * removed records exceed half of the live bytes plus this amount.
 */
const DEAD_BYTES_FREE = CHUNK_BYTES;

/**
 * Off-heap storage for the bytes of records. Records are appended to chunks and not overwritten, so
 * a snapshot only pins chunks and copies nothing. A replaced record stays in its chunk as dead
 * bytes. When dead bytes exceed half of the live bytes, the chunk with the lowest live fraction is
 * compacted: its live records are appended again, and the chunk is reused once no snapshot pins it.
 * As a result, at most a third of the memory is dead, and one change moves at most a few chunks.
 */
export class RecordHeap {
  private chunks: (OffHeapChunk | null)[] = [];
  /** Chunk numbers that became free when their memory chunk was released, and can be reused. */
  private readonly gaps: number[] = [];
  private readonly pool = new ChunkPool();
  private newest = -1;
  private liveBytes = 0;
  private writtenBytes = 0;
  /** Number of snapshots taken so far. */
  private images = 0;

  constructor(private readonly rows: RecordRows) {}

  /** Total size of current (live) records and of replaced or removed (dead) records, in bytes. */
  get bytes(): { readonly live: number; readonly dead: number } {
    return { live: this.liveBytes, dead: this.writtenBytes - this.liveBytes };
  }

  /** Returns a chunk with room for `bytesMax` bytes. Write the record at `startIn(chunk)`. */
  roomFor(bytesMax: number): OffHeapChunk {
    const needed = bytesMax + RECORD_PREFIX_BYTES;
    const newest = this.chunks[this.newest];
    if (newest && newest.end + needed <= newest.bytes.length) return newest;
    return this.newChunk(needed);
  }

  /** Returns the offset at which to write a record in the chunk that `roomFor` returned. */
  startIn(chunk: OffHeapChunk): number {
    return chunk.end + RECORD_PREFIX_BYTES;
  }

  /** Assigns the record that was just written to `row`. Returns the record's size in bytes. */
  commit(row: number): number {
    const chunk = this.chunks[this.newest] as OffHeapChunk;
    const { view, end } = chunk;
    const start = this.startIn(chunk);
    view.setUint32(end, row, true);
    view.setUint32(end + TOMBSTONE_FIELD_OFFSET, 0, true);
    chunk.end = recordEndOffset(view, start);
    const bytes = chunk.end - end;
    this.count(chunk, bytes);
    this.writtenBytes += bytes;
    this.rows.setPlace(row, this.newest, start);
    return bytes;
  }

  /**
   * Marks a row's record as dead and returns its size in bytes. Call this before committing a new
   * record to the row or releasing the row.
   */
  drop(row: number): number {
    const number = this.rows.chunkOf(row);
    const chunk = this.chunk(number);
    const start = this.rows.offsetOf(row) - RECORD_PREFIX_BYTES;
    chunk.view.setUint32(start + TOMBSTONE_FIELD_OFFSET, this.images + 1, true);
    const bytes = recordEndOffset(chunk.view, start + RECORD_PREFIX_BYTES) - start;
    this.count(chunk, -bytes);
    if (chunk.live === 0 && number !== this.newest) this.remove(number);
    return bytes;
  }

  /**
   * Reclaims the space of replaced and removed records if there is too much of it. Do not call this
   * between `drop` and `commit`, when a row points to no live record.
   */
  compact(): void {
    while (this.writtenBytes - this.liveBytes > DEAD_BYTES_FREE + this.liveBytes / 2) {
      const number = this.sparsestChunk();
      if (number >= 0) this.empty(number);
      // Only the newest chunk has reclaimable bytes, but the newest chunk is never compacted. Start
      // a new chunk, so that the next iteration can compact the old one.
      else this.newChunk(0);
    }
  }

  chunk(number: number): OffHeapChunk {
    const chunk = this.chunks[number];
    invariant(
      chunk !== null && chunk !== undefined,
      'a record row must point to an existing chunk',
    );
    return chunk;
  }

  /**
   * Copies a row's record to new memory if a snapshot is still reading the old copy, so that the
   * record can be modified in place.
   */
  detach(row: number): void {
    if (this.chunk(this.rows.chunkOf(row)).holders > 1) this.move(row);
  }

  /** Takes a snapshot of the `count` records whose kind and namespace are in `names`. */
  image(names: readonly (KindAndNamespace | null)[], count: number): RecordSnapshot {
    this.images += 1;
    return new RecordSnapshot(this.pool.hold(this.chunks), this.images, names, count);
  }

  private count(chunk: OffHeapChunk, bytes: number): void {
    chunk.live += bytes;
    this.liveBytes += bytes;
  }

  private newChunk(needed: number): OffHeapChunk {
    const before = this.chunks[this.newest] ?? null;
    const chunk = this.pool.next(before, needed);
    const last = this.newest;
    this.newest = this.gaps.pop() ?? this.chunks.length;
    this.chunks[this.newest] = chunk;
    if (before?.live === 0) this.remove(last);
    return chunk;
  }

  /**
   * Returns the chunk with the lowest live fraction, ignoring the newest chunk, or -1 if none of
   * the others has dead bytes.
   */
  private sparsestChunk(): number {
    let [least, share] = [-1, 1];
    for (const [number, chunk] of this.chunks.entries()) {
      if (!chunk || number === this.newest) continue;
      const alive = chunk.live / chunk.end;
      if (alive < share) [least, share] = [number, alive];
    }
    return least;
  }

  /** Moves all live records out of a chunk, which removes the chunk. */
  private empty(number: number): void {
    const chunk = this.chunk(number);
    const { view } = chunk;
    for (let at = 0, next: number; this.chunks[number] === chunk; at = next) {
      invariant(at < chunk.end, 'scanning a chunk must find all of its live records');
      next = recordEndOffset(view, at + RECORD_PREFIX_BYTES);
      if (view.getUint32(at + TOMBSTONE_FIELD_OFFSET, true) === 0)
        this.move(view.getUint32(at, true));
    }
  }

  /** Copies a row's record to the end of the heap and marks the old copy as dead. */
  private move(row: number): void {
    const { bytes, view } = this.chunk(this.rows.chunkOf(row));
    const start = this.rows.offsetOf(row);
    const end = recordEndOffset(view, start);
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
    this.pool.release(chunk);
  }
}
