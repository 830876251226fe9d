import { OffHeapChunk } from './chunks.js';

const BUCKETS_MIN = 16;
/**
 * Sentinel for an empty hash bucket or the end of a bucket's chain. Because 0 is reserved, links to
 * rows store the row number plus 1.
 */
export const NO_ROW = 0;

/**
 * Number of 32-bit words that the hash table stores per row. One word points to the next row in the
 * same bucket, and the other holds the row's hash.
 */
const ROW_WORDS = 2;
const HASH = 1;

const NO_WORDS = new Uint32Array(0);

/**
 * Off-heap hash table of row numbers, with chaining. The table uses linear hashing: it grows by
 * splitting one bucket per added row, so no command waits for a full rehash. It allocates no object
 * per row. All data is in two word arrays, so a lookup touches few cache lines. Full arrays are
 * copied, which takes a few milliseconds for a million rows.
 *
 * Rows stored at the same time must be distinct modulo every power of two that is at least the
 * number of rows. This holds if rows are removed in FIFO order or if freed row numbers are reused.
 */
export class RowIndex {
  /** For each hash bucket, the number of its first row plus 1, or 0 if the bucket is empty. */
  private heads: Uint32Array = NO_WORDS;
  /**
   * Two words per row: the link to the next row in the same hash bucket, and the row's hash. The
   * array is indexed by row number modulo the capacity.
   */
  private links: Uint32Array = NO_WORDS;
  private buckets = BUCKETS_MIN;
  /**
   * Bit mask that maps a hash to a bucket in linear hashing. It equals 2ⁿ - 1, where 2ⁿ is the
   * largest power of two that does not exceed the number of buckets.
   */
  private mask = BUCKETS_MIN - 1;
  private count = 0;

  get size(): number {
    return this.count;
  }

  /**
   * Looks up a hash. Returns the number of the first matching row plus 1, or `NO_ROW` if no row
   * matches.
   */
  first(hash: number): number {
    return this.count === 0 ? NO_ROW : this.withHash(hash, this.head(this.bucketOf(hash)));
  }

  /**
   * Continues a hash lookup after the match `link`. Returns the next match, or `NO_ROW` if there is
   * none. Each match is a row number plus 1.
   */
  after(link: number): number {
    return this.withHash(this.hashOf(link), this.next(link));
  }

  /**
   * Adds a row number to the hash table under a 32-bit hash. The row must not be in the table yet.
   */
  add(row: number, hash: number): void {
    if (this.count === this.heads.length) this.grow();
    if (this.count === this.buckets) this.addBucket();
    const bucket = this.bucketOf(hash);
    const link = row + 1;
    this.setNext(link, this.head(bucket));
    this.links[this.placeOf(link) + HASH] = hash;
    this.heads[bucket] = link;
    this.count += 1;
  }

  remove(row: number): void {
    const removed = row + 1;
    const bucket = this.bucketOf(this.hashOf(removed));
    const after = this.next(removed);
    this.count -= 1;
    let link = this.head(bucket);
    if (link === removed) {
      this.heads[bucket] = after;
      return;
    }
    while (this.next(link) !== removed) link = this.next(link);
    this.setNext(link, after);
  }

  /**
   * Grows the hash table by one bucket, by splitting the rows of one existing bucket (linear
   * hashing).
   */
  private addBucket(): void {
    const { mask } = this;
    const added = this.buckets;
    const split = added - (mask + 1);
    let [stays, moves] = [NO_ROW, NO_ROW];
    for (let link = this.head(split), next: number; link !== NO_ROW; link = next) {
      // oxlint-disable-next-line no-useless-assignment -- The rule misses the loop's update.
      next = this.next(link);
      if ((this.hashOf(link) & (mask * 2 + 1)) === added) {
        this.setNext(link, moves);
        moves = link;
      } else {
        this.setNext(link, stays);
        stays = link;
      }
    }
    this.heads[split] = stays;
    this.heads[added] = moves;
    this.buckets += 1;
    if (this.buckets === (mask + 1) * 2) this.mask = mask * 2 + 1;
  }

  /**
   * Doubles the hash table's capacity. A row's data is stored at index `row % capacity`, so after
   * doubling the index is either unchanged or higher by the old capacity. Copying the old array
   * into both halves of the new array covers both cases.
   */
  private grow(): void {
    const { heads, links } = this;
    const room = Math.max(heads.length * 2, BUCKETS_MIN);
    this.heads = new OffHeapChunk(room * 4).words;
    this.heads.set(heads);
    this.links = new OffHeapChunk(room * ROW_WORDS * 4).words;
    this.links.set(links);
    this.links.set(links, links.length);
  }

  private withHash(hash: number, first: number): number {
    let link = first;
    while (link !== NO_ROW && this.hashOf(link) !== hash) link = this.next(link);
    return link;
  }

  private head(bucket: number): number {
    return this.heads[bucket] as number;
  }

  private next(link: number): number {
    return this.links[this.placeOf(link)] as number;
  }

  private setNext(link: number, next: number): void {
    this.links[this.placeOf(link)] = next;
  }

  private hashOf(link: number): number {
    return (this.links[this.placeOf(link) + HASH] as number) | 0;
  }

  private placeOf(link: number): number {
    return ((link - 1) * ROW_WORDS) & (this.links.length - 1);
  }

  private bucketOf(hash: number): number {
    const bucket = hash & (this.mask * 2 + 1);
    return bucket < this.buckets ? bucket : bucket & this.mask;
  }
}
