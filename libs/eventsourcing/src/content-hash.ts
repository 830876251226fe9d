/**
 * A 64-bit hash of a JSON value, as two 32-bit halves, used for digests and to recognise a repeated
 * command. It is not a cryptographic hash.
 *
 * The hash does not depend on property order. An undefined property counts as absent, and so does a
 * null property except in `hashContentWithNulls`.
 *
 * One traversal computes both the hash and the size, without building strings. The hashes of the last
 * nested objects are cached, because the data of a command or step is hashed once as the value of the
 * resulting record and again with the command.
 */
export interface ContentHash {
  /** The two halves of the hash are signed 32-bit integers, which V8 stores without allocation. */
  readonly high: number;
  readonly low: number;
  /** Approximate size of the value as UTF-8 JSON, in bytes. Escape sequences are not counted. */
  readonly bytes: number;
}

const TAG = { string: 1, integer: 2, real: 3, true: 4, false: 5, null: 6, array: 7, object: 8 };
const NUMBER_BYTES = 8;

const { imul } = Math;

// Working state of the hash function. `high` and `low` are the two halves of the hash of the last
// visited value. `bytes` is the total size of the values visited so far.
let high = 0;
let low = 0;
let bytes = 0;

const real = new Float64Array(1);
const realHalves = new Int32Array(real.buffer);

// Reading a byte costs half as much as `charCodeAt`, so a long ASCII string is hashed from a copy.
// Any string of the maximum length fits, so one byte per character proves that a string is ASCII.
const COPIED_CHARS_MIN = 48;
const COPIED_CHARS_MAX = 16_384;
const copy = Buffer.alloc(COPIED_CHARS_MAX * 3);

// Number of objects and arrays that enclose the value being visited.
let depth = 0;

// Caches the hashes of the most recently hashed second-level objects, such as the values of records.
// Values are immutable, so the same object always has the same hash.
const CACHED_OBJECTS_MAX = 8;
const cachedObjects: object[] = [];
const cachedHashes: ContentHash[] = [];
let oldest = 0;

// True if null properties contribute to the hash that is being computed.
let hashesNulls = false;
// Number of null properties visited so far. The hash of an object that contains a null property is
// not cached, because that hash depends on `hashesNulls`.
let nulls = 0;

export const hashContent = (value: unknown): ContentHash => hash(value, false);

/**
 * Hashes a value in which a null property differs from an absent one. For a value without null
 * properties, the result equals that of `hashContent`.
 */
export const hashContentWithNulls = (value: unknown): ContentHash => hash(value, true);

function hash(value: unknown, withNulls: boolean): ContentHash {
  hashesNulls = withNulls;
  nulls = 0;
  bytes = 0;
  depth = 0;
  walk(value);
  return { high, low, bytes };
}

function walk(value: unknown): void {
  if (typeof value === 'string') walkString(value);
  else if (typeof value === 'number') walkNumber(value);
  else if (typeof value === 'boolean') finish(value ? TAG.true : TAG.false, 0, 0, 5);
  else if (value === null || value === undefined) finish(TAG.null, 0, 0, 4);
  else if (Array.isArray(value)) walkArray(value);
  else walkObject(value as Readonly<Record<string, unknown>>);
}

function walkString(text: string): void {
  const { length } = text;
  let first = 0x2f0b4f9d ^ length;
  let second = 0x6c62272e ^ length;
  let utf8 = length + 2;
  if (length >= COPIED_CHARS_MIN && length <= COPIED_CHARS_MAX && copy.write(text) === length) {
    for (let at = 0; at < length; at += 1) {
      const unit = copy[at] as number;
      first = addToFirst(first, unit);
      second = addToSecond(second, unit);
    }
  } else {
    for (let at = 0; at < length; at += 1) {
      const unit = text.charCodeAt(at);
      if (unit > 0x7f) utf8 += unit > 0x7ff && (unit & 0xf800) !== 0xd800 ? 2 : 1;
      first = addToFirst(first, unit);
      second = addToSecond(second, unit);
    }
  }
  finish(TAG.string, first, second, utf8);
}

const addToFirst = (half: number, unit: number): number => fold(imul(half ^ unit, 0x5bd1e995), 15);
const addToSecond = (half: number, unit: number): number => fold(imul(half ^ unit, 0x2c1b3c6d), 13);
const fold = (word: number, bits: number): number => word ^ (word >>> bits);

function walkNumber(value: number): void {
  if (value === (value | 0)) {
    finish(TAG.integer, value | 0, value | 0, NUMBER_BYTES);
    return;
  }
  real[0] = value;
  finish(TAG.real, realHalves[0] as number, realHalves[1] as number, NUMBER_BYTES);
}

function walkArray(values: readonly unknown[]): void {
  let first = values.length;
  let second = ~values.length;
  bytes += 2 + values.length;
  depth += 1;
  for (const value of values) {
    walk(value);
    first = mix(imul(first, 31) ^ high);
    second = mix(imul(second, 37) ^ low);
  }
  finish(TAG.array, first, second, 0);
  depth -= 1;
}

function walkObject(object: Readonly<Record<string, unknown>>): void {
  const cachedAt = cachedObjects.indexOf(object);
  if (cachedAt >= 0) return recall(cachedHashes[cachedAt] as ContentHash);
  const bytesBefore = bytes;
  const nullsBefore = nulls;
  let first = 0;
  let second = 0;
  bytes += 2;
  depth += 1;
  // With `for…in`, Node 24 can optimise and deoptimise this function without end, which triples its
  // time. `--trace-deopt` then reports "unexpected name in keyed access".
  for (const name of Object.keys(object)) {
    const value = object[name];
    if (value === undefined) continue;
    if (value === null) {
      nulls += 1;
      if (!hashesNulls) continue;
    }
    walkString(name);
    const nameHigh = high;
    const nameLow = low;
    walk(value);
    first = (first + mix(imul(nameHigh, 3) ^ high)) | 0;
    second = (second + mix(imul(nameLow, 5) ^ low)) | 0;
    bytes += 2;
  }
  finish(TAG.object, first, second, 0);
  depth -= 1;
  if (depth !== 1 || nulls !== nullsBefore) return;
  cachedObjects[oldest] = object;
  cachedHashes[oldest] = { high, low, bytes: bytes - bytesBefore };
  oldest = (oldest + 1) % CACHED_OBJECTS_MAX;
}

function recall(cached: ContentHash): void {
  ({ high, low } = cached);
  bytes += cached.bytes;
}

/**
 * Completes the hash of one value. A tag for the value's type is mixed in, so that values of
 * different types get different hashes.
 */
function finish(tag: number, first: number, second: number, size: number): void {
  high = mix(first + imul(tag, 0x1e35a7bd));
  low = mix(second + imul(tag, 0x27d4eb2f));
  bytes += size;
}

/** Spreads every input bit over all output bits (the finaliser of MurmurHash3). */
function mix(word: number): number {
  let mixed = word ^ (word >>> 16);
  mixed = imul(mixed, 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = imul(mixed, 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}
