import {
  rowKeyOf,
  encodeCopyRow,
  type Row,
  type ProjectionTableDefinition,
} from './table-shape.js';

/**
 * An order-independent digest of a set of rows: the sum of their hashes modulo 2⁶⁴, stored in two
 * halves. Rows can be added and subtracted, so a batch updates it at the cost of only its own rows.
 * It detects lost, duplicated and altered rows, but is not secure against deliberate tampering.
 */
export class RowDigest {
  constructor(
    public high = 0,
    public low = 0,
    /**
     * Number of rows that the digest covers. For an aggregate table, this counts the input rows
     * rather than the stored totals.
     */
    public rows = 0,
  ) {}

  /**
   * Adds a row to the digest. A row of an aggregate table is added with `addSums`, and any other
   * row with `add`.
   */
  include(
    { seed, shape }: { readonly seed: number; readonly shape: ProjectionTableDefinition },
    row: Row,
  ): void {
    if (shape.writes === 'sum') this.addSums(seed, shape, row, 1n);
    else this.add(seed, row);
  }

  /**
   * Adds a row of an aggregate table to the digest, or subtracts it if `times` is -1. Each numeric
   * value is multiplied by a hash of its key and column. Adding values one by one thus gives the
   * same digest as adding their total, so the writer never has to read the stored total.
   */
  addSums(seed: number, shape: ProjectionTableDefinition, row: Row, times: bigint): void {
    const key = rowKeyOf(shape, row);
    let total = 0n;
    for (let at = shape.keyColumns; at < row.length; at += 1) {
      mix(seed + at, key);
      // Make the multiplier odd, so that it is invertible modulo 2⁶⁴ and different totals give
      // different digests.
      const weight = (BigInt(lane.high) << 32n) | BigInt(lane.low) | 1n;
      total += weight * BigInt(row[at] ?? 0);
    }
    total = BigInt.asUintN(64, total * times);
    this.move(Number(total >> 32n), Number(total & 0xffffffffn));
    this.rows += Number(times) * Number(row[shape.keyColumns]);
  }

  add(seed: number, row: Row): void {
    this.addText(seed, encodeCopyRow(row));
  }

  subtract(seed: number, row: Row): void {
    this.subtractText(seed, encodeCopyRow(row));
  }

  subtractText(seed: number, text: string): void {
    mix(seed, text);
    this.move(-lane.high, -lane.low);
    this.rows -= 1;
  }

  /** Adds a signed 64-bit number to the digest. The number is passed as two 32-bit halves. */
  private move(high: number, low: number): void {
    const sum = this.low + low;
    this.low = sum >>> 0;
    this.high = (this.high + high + Math.floor(sum / TWO_TO_32)) >>> 0;
  }

  /**
   * Adds a row to the digest, for callers that have already encoded the row in COPY's text format.
   * The row is also added to `other`, without being hashed again.
   */
  addText(seed: number, text: string, other?: RowDigest): void {
    mix(seed, text);
    this.addLastHash();
    other?.addLastHash();
  }

  private addLastHash(): void {
    this.move(lane.high, lane.low);
    this.rows += 1;
  }

  equals(other: RowDigest): boolean {
    return this.low === other.low && this.high === other.high && this.rows === other.rows;
  }

  clone(): RowDigest {
    return new RowDigest(this.high, this.low, this.rows);
  }

  /** Formats the digest as the algorithm's version followed by 16 hexadecimal digits. */
  toString(): string {
    return `${VERSION}-${hex(this.high)}${hex(this.low)}`;
  }

  /** Parses a formatted digest. Returns null if another version of the algorithm produced it. */
  static parse(text: string, rows: number): RowDigest | null {
    const digits = FORM.exec(text)?.[1];
    if (digits === undefined) return null;
    const [high, low] = [digits.slice(0, 8), digits.slice(8)];
    return new RowDigest(Number.parseInt(high, 16), Number.parseInt(low, 16), rows);
  }
}

/** The digest algorithm's version. Increase it whenever the row encoding or the hash changes. */
const VERSION = 3;
const FORM = new RegExp(`^${VERSION}-([0-9a-f]{16})$`);

const TWO_TO_32 = 2 ** 32;

/** Returns the hash of one row as a string, which verification compares key by key. */
export function rowHash(seed: number, row: Row): string {
  mix(seed, encodeCopyRow(row));
  return hex(lane.high) + hex(lane.low);
}

/** Returns a table's hash seed, so that the digest changes if a row moves to another table. */
export function tableHashSeed(table: string): number {
  mix(0, table);
  return lane.low;
}

const hex = (word: number): string => word.toString(16).padStart(8, '0');

/** `Math.imul` is cached because looking up `Math` for every character is slow. */
const { imul } = Math;

/** The two halves of the last hash. The object is reused so that hashing allocates nothing. */
const lane = { high: 0, low: 0 };

/** Holds the text that is being hashed, which is read faster from a buffer than from a string. */
let bytes = Buffer.alloc(0);
let words = new DataView(bytes.buffer);

/**
 * Computes a 64-bit hash of a string and stores it in the shared `lane` object. Each 32-bit half is
 * a multiplicative hash over pairs of UTF-16 code units, followed by MurmurHash's finalizer. Bits
 * are rotated before each multiplication, because a multiplication never lets high bits affect low
 * bits.
 */
function mix(seed: number, text: string): void {
  let a = (0x9e3779b9 ^ seed) | 0;
  let b = (0x85ebca6b + seed) | 0;
  const length = text.length * 2;
  if (length + 2 > bytes.length) {
    bytes = Buffer.alloc(length * 2 + 2);
    words = new DataView(bytes.buffer);
  }
  const view = words;
  bytes.write(text, 'utf16le');
  // The last code unit of a text of odd length is paired with zero.
  view.setUint16(length, 0);
  for (let at = 0; at < length; at += 4) {
    const word = view.getInt32(at, true);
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
