import { invariant } from '@metad/foundation';
import { ChunkPool } from './chunks.js';
import type { Chunk, HeldChunks } from './chunks.js';

const ROW_BITS = 9;
/** Rows in a page. */
export const PAGE_ROWS = 1 << ROW_BITS;
/** Rows are numbered modulo this; far fewer are ever held at once. */
export const ROW_MASK = 0x7fff_ffff;
const PAGE_MASK = ROW_MASK >>> ROW_BITS;

/**
 * Rows of one size in pages: they are added at one end and leave at the other, a page at a time. A
 * page is neither moved nor made larger, and is used again when its rows have left, so that in the
 * steady state nothing is allocated here, and nothing dies.
 */
export class PageQueue {
  private readonly pages: Chunk[] = [];
  private readonly pool: ChunkPool;
  /** Number of `pages[0]`. */
  private first = 0;

  constructor(rowBytes: number) {
    this.pool = new ChunkPool(PAGE_ROWS * rowBytes);
  }

  /** The page of a row. */
  pageOf(row: number): Chunk {
    return this.pages[this.nthOf(row)] as Chunk;
  }

  /** Makes room for a row: the first of all, or the next after the last. */
  extendTo(row: number): void {
    if (this.pages.length === 0) this.first = row >>> ROW_BITS;
    const at = this.nthOf(row);
    if (at < this.pages.length) return;
    invariant(at === this.pages.length, 'rows are added one after another');
    this.pages.push(this.pool.take());
  }

  /** Lets the pages go whose rows are all before `row`. */
  dropBefore(row: number): void {
    const count = this.nthOf(row);
    if (count === 0) return;
    for (const page of this.pages.splice(0, count)) this.pool.letGo(page);
    this.first = row >>> ROW_BITS;
  }

  /** The pages with `count` rows from `row` on. */
  hold(row: number, count: number): HeldChunks {
    const end = count === 0 ? this.nthOf(row) : this.nthOf(row + count - 1) + 1;
    return this.pool.hold(this.pages.slice(this.nthOf(row), end));
  }

  private nthOf(row: number): number {
    return ((row >>> ROW_BITS) - this.first) & PAGE_MASK;
  }
}
