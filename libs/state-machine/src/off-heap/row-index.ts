import { Chunk } from './chunks.js';

const BUCKETS_MIN = 16;
/** In a bucket or a link: row + 1 is held, or nothing. */
export const NONE = 0;

/** Kept of a row: the next one in its bucket, and its hash. */
const ROW_WORDS = 2;
const HASH = 1;

const NO_WORDS = new Uint32Array(0);

/**
 * A hash table of row numbers, linked within their bucket. It grows by one bucket for each row,
 * splitting one of those before it (linear hashing), so that no command waits until all others have
 * been placed anew, and no object is made for a row. All of it lies in two runs of words, so that a
 * look-up touches few cache lines; when they are full they are copied, a million rows in a few
 * milliseconds.
 *
 * Rows that are held at once must differ modulo any power of two that is not below their number: as
 * they do when they leave in the order of their coming, or their numbers are given again.
 */
export class RowIndex {
  /** By bucket. */
  private heads: Uint32Array = NO_WORDS;
  /** By row, modulo the number of rows for which there is room. */
  private links: Uint32Array = NO_WORDS;
  private buckets = BUCKETS_MIN;
  /** 2ⁿ − 1 for the largest power of two that is not above the number of buckets. */
  private mask = BUCKETS_MIN - 1;
  private count = 0;

  get size(): number {
    return this.count;
  }

  /** The first row with this hash: row + 1, or `NONE`. */
  first(hash: number): number {
    return this.count === 0 ? NONE : this.withHash(hash, this.head(this.bucketOf(hash)));
  }

  /** The next row with the same hash. */
  after(link: number): number {
    return this.withHash(this.hashOf(link), this.next(link));
  }

  /** Enters a row that is not in the table yet, with a hash of 32 bits. */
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

  /** Splits the bucket whose turn it is: some of its rows belong into the new one. */
  private addBucket(): void {
    const { mask } = this;
    const added = this.buckets;
    const split = added - (mask + 1);
    let [stays, moves] = [NONE, NONE];
    for (let link = this.head(split), next: number; link !== NONE; link = next) {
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

  /** Makes room for twice as many. A row may belong into either half: both have all of them. */
  private grow(): void {
    const { heads, links } = this;
    const room = Math.max(heads.length * 2, BUCKETS_MIN);
    this.heads = new Chunk(room * 4).words;
    this.heads.set(heads);
    this.links = new Chunk(room * ROW_WORDS * 4).words;
    this.links.set(links);
    this.links.set(links, links.length);
  }

  private withHash(hash: number, first: number): number {
    let link = first;
    while (link !== NONE && this.hashOf(link) !== hash) link = this.next(link);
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
