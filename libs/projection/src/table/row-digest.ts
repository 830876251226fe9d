import { keyOf, rowText, type Row, type TableShape } from './table-shape.js';

/**
 * An order-independent digest of a set of rows: the sum of their hashes, modulo 2⁶⁴ in two halves.
 * Adding a row and taking it away again leaves it as it was, so it moves with every batch at the
 * cost of the rows in that batch. It finds lost, doubled and altered rows; it is no defence against
 * somebody who wants to deceive it.
 */
export class RowDigest {
  constructor(
    public high = 0,
    public low = 0,
    /** In a table of sums: rows that were added up. */
    public rows = 0,
  ) {}

  /** Adds a row as its table is written. */
  include({ seed, shape }: { readonly seed: number; readonly shape: TableShape }, row: Row): void {
    if (shape.writes === 'sum') this.addSums(seed, shape, row, 1n);
    else this.add(seed, row);
  }

  /**
   * Adds each sum times a weight that follows from its key and column; `times` -1 takes it away. A
   * row counts for the same as all that was added up in it: nobody has to read it to add more.
   */
  addSums(seed: number, shape: TableShape, row: Row, times: bigint): void {
    const key = keyOf(shape, row);
    let total = 0n;
    for (let at = shape.keyColumns; at < row.length; at += 1) {
      mix(seed + at, key);
      // An odd weight: no change of a sum below 2⁶⁴ goes unnoticed.
      const weight = (BigInt(lane.high) << 32n) | BigInt(lane.low) | 1n;
      total += weight * BigInt(row[at] ?? 0);
    }
    total = BigInt.asUintN(64, total * times);
    this.move(Number(total >> 32n), Number(total & 0xffffffffn));
    this.rows += Number(times) * Number(row[shape.keyColumns]);
  }

  add(seed: number, row: Row): void {
    this.addText(seed, rowText(row));
  }

  subtract(seed: number, row: Row): void {
    mix(seed, rowText(row));
    this.move(-lane.high, -lane.low);
    this.rows -= 1;
  }

  /** Adds a number of 64 bits, or takes it away. */
  private move(high: number, low: number): void {
    const sum = this.low + low;
    this.low = sum >>> 0;
    this.high = (this.high + high + Math.floor(sum / TWO_TO_32)) >>> 0;
  }

  /** The same as `add`, for whoever has the row's text (`rowText`) already. */
  addText(seed: number, text: string): void {
    mix(seed, text);
    this.move(lane.high, lane.low);
    this.rows += 1;
  }

  equals(other: RowDigest): boolean {
    return this.low === other.low && this.high === other.high && this.rows === other.rows;
  }

  clone(): RowDigest {
    return new RowDigest(this.high, this.low, this.rows);
  }

  /** The version of the rule and sixteen hexadecimal digits. */
  toString(): string {
    return `${VERSION}-${hex(this.high)}${hex(this.low)}`;
  }

  /** Null for the text of another rule's digest: it says nothing about these rows. */
  static parse(text: string, rows: number): RowDigest | null {
    const digits = FORM.exec(text)?.[1];
    if (digits === undefined) return null;
    const [high, low] = [digits.slice(0, 8), digits.slice(8)];
    return new RowDigest(Number.parseInt(high, 16), Number.parseInt(low, 16), rows);
  }
}

/** Grows with every change of how rows become text or text becomes a hash. */
const VERSION = 3;
const FORM = new RegExp(`^${VERSION}-([0-9a-f]{16})$`);

const TWO_TO_32 = 2 ** 32;

/** The hash of one row, as text: what verification compares key by key. */
export function rowHash(seed: number, row: Row): string {
  mix(seed, rowText(row));
  return hex(lane.high) + hex(lane.low);
}

/** A table's seed, so that a row moved into another table does not go unnoticed. */
export function seedOf(table: string): number {
  mix(0, table);
  return lane.low;
}

const hex = (word: number): string => word.toString(16).padStart(8, '0');

/** Taken once: looking `Math` up again for every character is what would cost. */
const { imul } = Math;

/** The two halves of the last hash; one place, so that hashing a row allocates nothing. */
const lane = { high: 0, low: 0 };

/**
 * Two multiplicative lanes over pairs of UTF-16 units, each finished by murmur's avalanche. Words
 * are rotated before each multiplication, which by itself only carries upwards.
 */
function mix(seed: number, text: string): void {
  let a = (0x9e3779b9 ^ seed) | 0;
  let b = (0x85ebca6b + seed) | 0;
  const pairs = text.length & ~1;
  for (let at = 0; at < pairs; at += 2) {
    const word = text.charCodeAt(at) | (text.charCodeAt(at + 1) << 16);
    a = imul(((a << 15) | (a >>> 17)) ^ word, 0x2c1b3c6d);
    b = imul(((b << 7) | (b >>> 25)) + word, 0x9e3779b1);
  }
  if (pairs < text.length) {
    const word = text.charCodeAt(pairs);
    a = imul(((a << 15) | (a >>> 17)) ^ word, 0x2c1b3c6d);
    b = imul(((b << 7) | (b >>> 25)) + word, 0x9e3779b1);
  }
  lane.high = avalanche(a ^ (b >>> 16), text.length);
  lane.low = avalanche(b ^ (a >>> 15), ~text.length);
}

function avalanche(word: number, salt: number): number {
  let mixed = word ^ salt;
  mixed = imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
