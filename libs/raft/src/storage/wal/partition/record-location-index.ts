import { invariant } from '@metad/foundation';
import type { SegmentUsageTracker } from './segment-usage-tracker.js';

const WORDS = 5;
const FIRST_LOW = 0;
const FIRST_HIGH_AND_COUNT = 1;
const SEGMENT = 2;
const OFFSET = 3;
const LENGTH = 4;
const NONE = new Uint32Array(0);

/** The disk location and index range of one log record that contains entries. */
export class RecordLocation {
  first = 0;
  count = 0;
  segment = 0;
  offset = 0;
  /** Size of the log record in bytes, including its header. */
  length = 0;
}

/**
 * Returns the total size in bytes of a list of log records. `records` holds their locations and
 * lengths, packed as in `RecordLocationIndex`.
 */
export function totalRecordBytes(records: Uint32Array): number {
  let bytes = 0;
  for (let at = LENGTH; at < records.length; at += WORDS) bytes += records[at] as number;
  return bytes;
}

/**
 * Maps one partition's entry indexes to the log records that hold them. Each record takes one
 * 20-byte row in a typed array, in index order, regardless of its number of entries. An empty map
 * allocates no array.
 */
export class RecordLocationIndex {
  private words: Uint32Array = NONE;
  private start = 0;
  private end = 0;

  constructor(private readonly segmentUsage: SegmentUsageTracker) {}

  get count(): number {
    return this.end - this.start;
  }

  /** Appends the location of a new log record. */
  push(slot: RecordLocation): void {
    this.makeRoom();
    this.put(this.end, slot);
    this.end += 1;
    this.segmentUsage.addRecord(slot.segment, slot.length);
  }

  /**
   * Stores the new disk location of a log record that was copied to a newer segment. It replaces
   * the old locations of the record's entries.
   */
  replace(slot: RecordLocation): void {
    const last = slot.first + slot.count - 1;
    let at = this.upper(last);
    if (at > this.start && this.firstAt(at - 1) === slot.first) {
      // Overwriting the one affected row avoids shifting all later rows.
      this.release(at - 1);
      this.put(at - 1, slot);
      this.segmentUsage.addRecord(slot.segment, slot.length);
      return;
    }
    while (at > this.start && this.lastAt(at - 1) >= slot.first) {
      if (this.firstAt(at - 1) < slot.first) {
        this.setCount(at - 1, slot.first - this.firstAt(at - 1));
        break;
      }
      this.removeAt(at - 1);
      at -= 1;
    }
    this.makeRoom();
    at = this.upper(last);
    this.words.copyWithin((at + 1) * WORDS, at * WORDS, this.end * WORDS);
    this.put(at, slot);
    this.end += 1;
    this.segmentUsage.addRecord(slot.segment, slot.length);
  }

  /**
   * Returns a copy of the disk locations of the log records that hold entries [first, last].
   * Another instance can load the copy with `adopt`.
   */
  copyOf(first: number, last: number): Uint32Array {
    const from = Math.max(this.start, this.upper(first) - 1);
    return this.words.slice(from * WORDS, this.upper(last) * WORDS);
  }

  /**
   * Replaces all log record locations in this index with `records`. The array must come from
   * calling `copyOf` on another index.
   */
  adopt(records: Uint32Array): void {
    this.words = records;
    this.start = 0;
    this.end = records.length / WORDS;
  }

  /** Removes the locations of the entries after index `last`. */
  cutAfter(last: number): void {
    while (this.end > this.start && this.firstAt(this.end - 1) > last) {
      this.end -= 1;
      this.release(this.end);
    }
    if (this.end === this.start) return;
    const newest = this.end - 1;
    if (this.lastAt(newest) > last) this.setCount(newest, last - this.firstAt(newest) + 1);
  }

  /** Removes the locations of records whose entries all precede index `first`. */
  dropBefore(first: number): void {
    while (this.end > this.start && this.lastAt(this.start) < first) {
      this.release(this.start);
      this.start += 1;
    }
    if (this.end === this.start) this.clearWords();
  }

  clear(): void {
    for (let at = this.start; at < this.end; at += 1) this.release(at);
    this.clearWords();
  }

  /**
   * Copies the location of the record that holds `index` into `into`. Returns false if none does.
   */
  find(index: number, into: RecordLocation): boolean {
    const at = this.upper(index) - 1;
    if (at < this.start || this.lastAt(at) < index) return false;
    this.read(at, into);
    return true;
  }

  /**
   * Looks up the disk location of the log record at zero-based `position` in this index, and stores
   * the location in `into`.
   */
  get(position: number, into: RecordLocation): void {
    invariant(position >= 0 && position < this.count, 'a record that exists is asked for');
    this.read(this.start + position, into);
  }

  /**
   * Returns the highest index N such that every log entry from `first` to N has a known disk
   * location. Returns `first - 1` if the location of entry `first` is unknown.
   */
  coveredFrom(first: number): number {
    let covered = first - 1;
    for (let at = Math.max(this.start, this.upper(first) - 1); at < this.end; at += 1) {
      if (this.firstAt(at) > covered + 1) break;
      covered = Math.max(covered, this.lastAt(at));
    }
    return covered;
  }

  /**
   * Finds the first of this partition's log records that is stored in segment number `segment`,
   * beginning the search at the record that holds entry `from`. Returns the record's position in
   * this index, or −1 if there is none.
   */
  firstInSegment(segment: number, from: number): number {
    for (let at = Math.max(this.start, this.upper(from) - 1); at < this.end; at += 1) {
      if (this.words[at * WORDS + SEGMENT] === segment) return at - this.start;
    }
    return -1;
  }

  private firstAt(at: number): number {
    const high = (this.words[at * WORDS + FIRST_HIGH_AND_COUNT] as number) >>> 16;
    return (this.words[at * WORDS + FIRST_LOW] as number) + high * 0x1_0000_0000;
  }

  private lastAt(at: number): number {
    const count = (this.words[at * WORDS + FIRST_HIGH_AND_COUNT] as number) & 0xffff;
    return this.firstAt(at) + count - 1;
  }

  private setCount(at: number, count: number): void {
    const word = at * WORDS + FIRST_HIGH_AND_COUNT;
    this.words[word] = (((this.words[word] as number) & 0xffff_0000) | count) >>> 0;
  }

  private put(at: number, slot: RecordLocation): void {
    const { words } = this;
    const word = at * WORDS;
    const high = Math.floor(slot.first / 0x1_0000_0000);
    words[word + FIRST_LOW] = slot.first % 0x1_0000_0000;
    words[word + FIRST_HIGH_AND_COUNT] = high * 0x1_0000 + slot.count;
    words[word + SEGMENT] = slot.segment;
    words[word + OFFSET] = slot.offset;
    words[word + LENGTH] = slot.length;
  }

  private read(at: number, into: RecordLocation): void {
    const { words } = this;
    const word = at * WORDS;
    into.first = this.firstAt(at);
    into.count = (words[word + FIRST_HIGH_AND_COUNT] as number) & 0xffff;
    into.segment = words[word + SEGMENT] as number;
    into.offset = words[word + OFFSET] as number;
    into.length = words[word + LENGTH] as number;
  }

  /**
   * Finds the first log record whose first entry has an index above `index`, and returns the
   * record's position in the array.
   */
  private upper(index: number): number {
    let low = this.start;
    let high = this.end;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (this.firstAt(middle) <= index) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  private removeAt(at: number): void {
    this.release(at);
    this.words.copyWithin(at * WORDS, (at + 1) * WORDS, this.end * WORDS);
    this.end -= 1;
  }

  private release(at: number): void {
    const word = at * WORDS;
    this.segmentUsage.dropRecord(
      this.words[word + SEGMENT] as number,
      this.words[word + LENGTH] as number,
    );
  }

  private clearWords(): void {
    this.words = NONE;
    this.start = 0;
    this.end = 0;
  }

  /**
   * Makes room in the array for one more record location. Space freed by removed locations is
   * reused in preference to growing the array.
   */
  private makeRoom(): void {
    const capacity = this.words.length / WORDS;
    if (this.end < capacity) return;
    const { count } = this;
    const live = this.words.subarray(this.start * WORDS, this.end * WORDS);
    if (this.start > capacity / 2) {
      this.words.copyWithin(0, this.start * WORDS, this.end * WORDS);
    } else {
      const grown = new Uint32Array(Math.max(4, count * 2) * WORDS);
      grown.set(live);
      this.words = grown;
    }
    this.start = 0;
    this.end = count;
  }
}
