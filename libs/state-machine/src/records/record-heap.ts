import { invariant } from '@metad/foundation';
import { MEMORY_CHUNK_BYTES, ChunkPool, type OffHeapChunk } from '../off-heap/chunks.js';
import {
  TOMBSTONE_FIELD_OFFSET,
  RECORD_PREFIX_BYTES,
  RecordStoreSnapshot,
} from './record-store-snapshot.js';
import type { KindAndNamespace } from './kind-namespace-pairs.js';
import type { RecordRows } from './record-rows.js';
import { recordEndOffset } from './stored-record.js';

/**
 * Slack in the compaction threshold. The record heap is compacted when the bytes of replaced or
 * removed records exceed half of the live bytes plus this amount.
 */
const DEAD_BYTES_FREE = MEMORY_CHUNK_BYTES;

/**
 * Off-heap storage for the bytes of records. Records are appended to chunks and not overwritten, so
 * a snapshot only pins chunks and copies nothing. A replaced record stays in its chunk as dead
 * bytes. When dead bytes exceed half of the live bytes, the chunk with the lowest live fraction is
 * compacted: its live records are appended again, and the chunk is reused once no snapshot pins it.
 * As a result, at most a third of the memory is dead, and one change moves at most a few chunks.
 *
 * As JavaScript objects, millions of records would make garbage collection the main cost and cause
 * long pauses. In return, each read parses the record. Equal states can have different snapshot
 * bytes, so states are compared by digest.
 */
export class RecordHeap {
  private chunks: (OffHeapChunk | null)[] = [];
  /**
   * Unused indexes in the `chunks` array, left by released memory chunks. New chunks reuse them.
   */
  private readonly gaps: number[] = [];
  private readonly pool = new ChunkPool();
  private newest = -1;
  private liveBytes = 0;
  private writtenBytes = 0;
  /**
   * Number of snapshots taken of this record heap. It is also the sequence number of the latest
   * snapshot.
   */
  private images = 0;

  constructor(private readonly rows: RecordRows) {}

  /** Total size of current (live) records and of replaced or removed (dead) records, in bytes. */
  get bytes(): { readonly live: number; readonly dead: number } {
    return { live: this.liveBytes, dead: this.writtenBytes - this.liveBytes };
  }

  /**
   * Returns a memory chunk with room for a record of up to `bytesMax` bytes. The caller must write
   * the record at offset `startIn(chunk)`.
   */
  roomFor(bytesMax: number): OffHeapChunk {
    const needed = bytesMax + RECORD_PREFIX_BYTES;
    const newest = this.chunks[this.newest];
    if (newest && newest.end + needed <= newest.bytes.length) return newest;
    return this.newChunk(needed);
  }

  /** Returns the offset at which the next record must be written in a memory chunk. */
  startIn(chunk: OffHeapChunk): number {
    return chunk.end + RECORD_PREFIX_BYTES;
  }

  /**
   * Completes the write of a record that the caller has just encoded into the newest memory chunk,
   * and stores the record's address in metadata row `row`. Returns the record's size in bytes.
   */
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
   * Marks the bytes of the record in `row` as reclaimable, and returns their size. Call this before
   * replacing or removing the record.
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
   * Reclaims the memory of replaced and removed records once it exceeds the compaction threshold.
   * Do not call this in the middle of replacing a record (after `drop` and before `commit`),
   * because the record's metadata row then points to reclaimable bytes.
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
   * Makes it safe to modify the record in `row` in place. If a snapshot is still reading the
   * record's memory, the record is first copied to new memory.
   */
  detach(row: number): void {
    if (this.chunk(this.rows.chunkOf(row)).holders > 1) this.move(row);
  }

  /**
   * Takes a snapshot of the records that belong to the (kind, namespace) pairs in `names`. `count`
   * must be the number of those records.
   */
  image(names: readonly (KindAndNamespace | null)[], count: number): RecordStoreSnapshot {
    this.images += 1;
    return new RecordStoreSnapshot(this.pool.hold(this.chunks), this.images, names, count);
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
   * Chooses the memory chunk to compact: the one with the highest proportion of reclaimable bytes.
   * The newest chunk is never chosen. Returns the chunk's number, or -1 if no other chunk has
   * reclaimable bytes.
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

  /**
   * Compacts one memory chunk by moving its current records to the end of the heap. Moving the last
   * record releases the chunk.
   */
  private empty(number: number): void {
    const chunk = this.chunk(number);
    const { view } = chunk;
    for (let at = 0, next: number; this.chunks[number] === chunk; at = next) {
      invariant(at < chunk.end, 'scanning a chunk must find all of its live records');
      // oxlint-disable-next-line no-useless-assignment -- The rule misses the loop's update.
      next = recordEndOffset(view, at + RECORD_PREFIX_BYTES);
      if (view.getUint32(at + TOMBSTONE_FIELD_OFFSET, true) === 0)
        this.move(view.getUint32(at, true));
    }
  }

  /**
   * Copies the record in `row` to the newest memory chunk, and marks the old copy as reclaimable.
   */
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
