import { invariant } from '@metad/foundation';
import { ChunkPool } from './chunks.js';
import type { OffHeapChunk, SnapshotPinnedMemoryChunks } from './chunks.js';

const ROW_BITS = 9;
/** Number of fixed-size rows in each memory page of a `PagedRowQueue`. */
export const ROWS_PER_PAGE = 1 << ROW_BITS;
/**
 * Bit mask that makes the queue's ever-increasing row numbers wrap around at 2³¹. Two queued rows
 * never have the same number, because the queue holds far fewer than 2³¹ rows.
 */
export const ROW_NUMBER_WRAP_MASK = 0x7fff_ffff;
const PAGE_MASK = ROW_NUMBER_WRAP_MASK >>> ROW_BITS;

/**
 * FIFO queue of fixed-size rows, stored in off-heap pages and released one page at a time. Pages
 * are never moved or resized and are reused once empty, so in the steady state the queue allocates
 * nothing and creates no garbage.
 */
export class PagedRowQueue {
  private readonly pages: OffHeapChunk[] = [];
  private readonly pool: ChunkPool;
  /** Page number of the first page in the queue. */
  private first = 0;

  constructor(rowBytes: number) {
    this.pool = new ChunkPool(ROWS_PER_PAGE * rowBytes);
  }

  pageOf(row: number): OffHeapChunk {
    return this.pages[this.nthOf(row)] as OffHeapChunk;
  }

  /**
   * Makes room for row number `row` at the end of the queue, allocating a memory page if needed.
   * Callers must add row numbers in consecutive order.
   */
  extendTo(row: number): void {
    if (this.pages.length === 0) this.first = row >>> ROW_BITS;
    const at = this.nthOf(row);
    if (at < this.pages.length) return;
    invariant(at === this.pages.length, 'rows must be added to a page queue consecutively');
    this.pages.push(this.pool.take());
  }

  /**
   * Frees the queue's oldest memory pages, as far as all their rows precede the row number `row`.
   */
  dropBefore(row: number): void {
    const count = this.nthOf(row);
    if (count === 0) return;
    for (const page of this.pages.splice(0, count)) this.pool.release(page);
    this.first = row >>> ROW_BITS;
  }

  /**
   * Pins and returns the memory pages that contain `count` rows starting at `row`. The queue does
   * not reuse pinned pages until the caller releases them.
   */
  hold(row: number, count: number): SnapshotPinnedMemoryChunks {
    const end = count === 0 ? this.nthOf(row) : this.nthOf(row + count - 1) + 1;
    return this.pool.hold(this.pages.slice(this.nthOf(row), end));
  }

  private nthOf(row: number): number {
    return ((row >>> ROW_BITS) - this.first) & PAGE_MASK;
  }
}
