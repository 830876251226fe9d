import type { LogAge } from '@metad/foundation';
import { Chunk } from '../off-heap/chunks.js';

/** Words of 32 bits in a row. */
const ROW_WORDS = 7;
const NAME = 0;
const CHUNK = 1;
const OFFSET = 2;
const HIGH = 3;
const LOW = 4;
/** Two words. */
const SCHEDULED_AT = 5;

const ROW_BITS = 8;
const PAGE_ROWS = 1 << ROW_BITS;
/** Sentinel for "no time". */
const NEVER = -1;
/** Instead of a chunk: nobody has this row. */
const FREE = 0xffff_ffff;

/**
 * What is kept of each record beside its bytes, in one row for as long as the record exists; a
 * row whose record was removed is given to another. Like the rows of commands (`PageQueue`)
 * they lie in pages of memory that the garbage collector does not visit.
 */
export class RecordRows {
  private readonly pages: Chunk[] = [];
  private given = 0;
  /** Row + 1 of the row that is given out next; free rows are linked by their offsets. */
  private free = 0;

  /** A row for a new record. */
  take(name: number): number {
    const row = this.free === 0 ? this.given++ : this.free - 1;
    if (this.free !== 0) this.free = this.offsetOf(row);
    else if (row === this.pages.length * PAGE_ROWS) {
      this.pages.push(new Chunk(PAGE_ROWS * ROW_WORDS * 4));
    }
    this.set(row, NAME, name);
    this.setScheduledAt(row, null);
    return row;
  }

  /** The record of this row is gone. */
  release(row: number): void {
    this.setPlace(row, FREE, this.free);
    this.free = row + 1;
  }

  isTaken(row: number): boolean {
    return this.chunkOf(row) !== FREE;
  }

  nameOf(row: number): number {
    return this.get(row, NAME);
  }

  /** Where the record's bytes lie. */
  chunkOf(row: number): number {
    return this.get(row, CHUNK);
  }

  offsetOf(row: number): number {
    return this.get(row, OFFSET);
  }

  setPlace(row: number, chunk: number, offset: number): void {
    this.set(row, CHUNK, chunk);
    this.set(row, OFFSET, offset);
  }

  /** The hash of the record's content, as digests sum it up. */
  digestOf(row: number): { readonly high: number; readonly low: number } {
    return { high: this.get(row, HIGH) | 0, low: this.get(row, LOW) | 0 };
  }

  setDigest(row: number, high: number, low: number): void {
    this.set(row, HIGH, high);
    this.set(row, LOW, low);
  }

  /** Age at which the lease schedule will look at this row; null when it does not hold it. */
  scheduledAtOf(row: number): LogAge | null {
    const time = this.page(row).view.getFloat64(at(row, SCHEDULED_AT) * 4, true);
    return time === NEVER ? null : (time as LogAge);
  }

  setScheduledAt(row: number, time: LogAge | null): void {
    this.page(row).view.setFloat64(at(row, SCHEDULED_AT) * 4, time ?? NEVER, true);
  }

  private get(row: number, field: number): number {
    return this.page(row).words[at(row, field)] as number;
  }

  private set(row: number, field: number, value: number): void {
    this.page(row).words[at(row, field)] = value;
  }

  private page(row: number): Chunk {
    return this.pages[row >>> ROW_BITS] as Chunk;
  }
}

const at = (row: number, field: number): number => (row & (PAGE_ROWS - 1)) * ROW_WORDS + field;
