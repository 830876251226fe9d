import { invariant } from '@metad/foundation';
import { ChunkPool } from './chunks.js';
import type { OffHeapChunk, PinnedChunks } from './chunks.js';

const ROW_BITS = 9;
/** Number of rows in a page. */
export const ROWS_PER_PAGE = 1 << ROW_BITS;
/**
 * Bit mask that makes row numbers wrap around at 2³¹. Numbers never collide, because a queue holds
 * far fewer rows at any time.
 */
export const ROW_NUMBER_WRAP_MASK = 0x7fff_ffff;
const PAGE_MASK = ROW_NUMBER_WRAP_MASK >>> ROW_BITS;

/**
 * FIFO queue of fixed-size rows, stored in off-heap pages and released one page at a time. Pages
 * are never moved or resized and are reused once empty, so in the steady state the queue allocates
 * nothing and creates no garbage.
 */
export class PageQueue {
  private readonly pages: OffHeapChunk[] = [];
  private readonly pool: ChunkPool;
  /** Page number of the first page in the queue. */
  private first = 0;

  constructor(rowBytes: number) {
    this.pool = new ChunkPool(ROWS_PER_PAGE * rowBytes);
  }

  /** Returns the page that contains a row. */
  pageOf(row: number): OffHeapChunk {
    return this.pages[this.nthOf(row)] as OffHeapChunk;
  }

  /** Allocates a page for `row` if needed. Rows must be added consecutively. */
  extendTo(row: number): void {
    if (this.pages.length === 0) this.first = row >>> ROW_BITS;
    const at = this.nthOf(row);
    if (at < this.pages.length) return;
    invariant(at === this.pages.length, 'rows must be added to a page queue consecutively');
    this.pages.push(this.pool.take());
  }

  /** Releases the pages whose rows all precede `row`. */
  dropBefore(row: number): void {
    const count = this.nthOf(row);
    if (count === 0) return;
    for (const page of this.pages.splice(0, count)) this.pool.release(page);
    this.first = row >>> ROW_BITS;
  }

  /**
   * Returns the pages that contain `count` rows starting at `row`, and protects them from reuse
   * until they are released.
   */
  hold(row: number, count: number): PinnedChunks {
    const end = count === 0 ? this.nthOf(row) : this.nthOf(row + count - 1) + 1;
    return this.pool.hold(this.pages.slice(this.nthOf(row), end));
  }

  private nthOf(row: number): number {
    return ((row >>> ROW_BITS) - this.first) & PAGE_MASK;
  }
}
