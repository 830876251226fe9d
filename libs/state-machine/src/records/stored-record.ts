import {
  parseJson,
  type CumulativeLeaderTimeMs,
  type LogIndex,
  type LogTime,
} from '@metad/foundation';
import { stringifyJsonCached } from '@metad/eventsourcing';
import type { Lease, StoredRecord } from '@metad/eventsourcing';
import type { RecordHeap } from './record-heap.js';
import type { KindAndNamespace } from './kind-namespace-pairs.js';

/* Binary format of a record in memory and in snapshots. Numbers are little endian.

   1. Header, 4 bytes per field: the numeric id of the record's (kind, namespace) pair, the total
      length of parts 3 to 5, and a flag that is 1 if part 2 is present.
   2. Two leases, one for the record and one for its owner. Each has four 8-byte fields: the expiry
      in elapsed time, the expiry in wall-clock time, the expiry shown in SQL, and the TTL.
   3. 8 bytes per field: version, fencing token, log index, creation time and update time.
   4. 2 bytes per field: key length, owner length and flags.
   5. Strings: the key, the owner, and the value as JSON.

   A lease renewal overwrites the leases in place. No other part is ever modified. */
const LENGTH = 4;
const HAS_LEASES = 8;
const HEAD_BYTES = 12;

const ENDS_AT = 8;
const SHOWN_END = 16;
const TTL_MS = 24;
const LEASE_BYTES = 32;

const FENCE = 8;
const INDEX = 16;
const CREATED_AT = 24;
const UPDATED_AT = 32;
const KEY_BYTES = 40;
const OWNER_BYTES = 42;
const FLAGS = 44;
const FIXED_BYTES = 46;

/**
 * Placeholder values in an encoded record. `NO_END` replaces the expiry time if there is no lease,
 * and `NO_FENCE` replaces the fencing token if there is no owner.
 */
const NO_END = -1;
const NO_FENCE = -1;
const PLAIN_KEY = 1;
const PLAIN_VALUE = 2;
/**
 * Maximum length of a string whose UTF-8 size is estimated as three bytes per character. Longer
 * strings are measured exactly.
 */
const SHORT = 1_024;

/** A `Buffer` and a `DataView` over the same bytes of a heap chunk or a snapshot block. */
interface RecordBytes {
  readonly bytes: Buffer;
  readonly view: DataView;
}

/**
 * Encodes a record into off-heap memory, stores its address in metadata row `row`, and returns its
 * size in bytes. `name` is the numeric id of the record's (kind, namespace) pair.
 */
export function writeRecord(
  heap: RecordHeap,
  row: number,
  name: number,
  record: StoredRecord,
): number {
  const { key, version, ownership, index, createdAt, updatedAt, value } = record;
  const owner = ownership === null ? '' : ownership.owner;
  const text = stringifyJsonCached(value);
  const textBytesMax = bytesMaxOf(key) + bytesMaxOf(owner) + bytesMaxOf(text);
  const chunk = heap.roomFor(HEAD_BYTES + LEASE_BYTES * 2 + FIXED_BYTES + textBytesMax);
  const start = heap.startIn(chunk);
  const { bytes, view } = chunk;
  const hasLeases = record.lease !== null || (ownership !== null && ownership.lease !== null);
  view.setUint32(start, name, true);
  view.setUint32(start + HAS_LEASES, hasLeases ? 1 : 0, true);
  if (hasLeases) writeLeases(view, start, record);
  const at = versionAt(view, start);
  const keyBytes = writeKey(bytes, key, at + FIXED_BYTES);
  const ownerBytes = owner === '' ? 0 : bytes.write(owner, at + FIXED_BYTES + keyBytes);
  const valueBytes = bytes.write(text, at + FIXED_BYTES + keyBytes + ownerBytes);
  const plainKey = keyBytes === key.length ? PLAIN_KEY : 0;
  const plainValue = valueBytes === text.length ? PLAIN_VALUE : 0;
  view.setFloat64(at, version, true);
  view.setFloat64(at + FENCE, ownership === null ? NO_FENCE : ownership.fence, true);
  view.setFloat64(at + INDEX, index, true);
  view.setFloat64(at + CREATED_AT, createdAt, true);
  view.setFloat64(at + UPDATED_AT, updatedAt, true);
  view.setUint16(at + KEY_BYTES, keyBytes, true);
  view.setUint16(at + OWNER_BYTES, ownerBytes, true);
  view.setUint16(at + FLAGS, plainKey | plainValue, true);
  view.setUint32(start + LENGTH, FIXED_BYTES + keyBytes + ownerBytes + valueBytes, true);
  return heap.commit(row);
}

/**
 * Overwrites, in place, the leases of the record encoded at offset `start`. The new leases may
 * differ from the stored ones only in their expiry times.
 */
export function writeLeases(
  view: DataView,
  start: number,
  { lease, ownership }: StoredRecord,
): void {
  writeLease(view, start + HEAD_BYTES, lease);
  writeLease(view, start + HEAD_BYTES + LEASE_BYTES, ownership === null ? null : ownership.lease);
}

function writeLease(view: DataView, at: number, lease: Lease | null): void {
  view.setFloat64(at, lease === null ? NO_END : lease.end, true);
  if (lease === null) return;
  view.setFloat64(at + ENDS_AT, lease.endsAt, true);
  view.setFloat64(at + SHOWN_END, lease.shownEnd, true);
  view.setFloat64(at + TTL_MS, lease.ttlMs, true);
}

/**
 * Decodes the two leases of the record at offset `start`. The first limits the record's lifetime,
 * and the second limits how long its owner holds it. Either may be null.
 */
export function readLeases(view: DataView, start: number): [Lease | null, Lease | null] {
  if (view.getUint32(start + HAS_LEASES, true) === 0) return [null, null];
  const at = start + HEAD_BYTES;
  return [leaseAt(view, at), leaseAt(view, at + LEASE_BYTES)];
}

function leaseAt(view: DataView, at: number): Lease | null {
  const end = view.getFloat64(at, true);
  if (end === NO_END) return null;
  return {
    ttlMs: view.getFloat64(at + TTL_MS, true),
    end: end as CumulativeLeaderTimeMs,
    endsAt: view.getFloat64(at + ENDS_AT, true) as LogTime,
    shownEnd: view.getFloat64(at + SHOWN_END, true) as LogTime,
  };
}

/**
 * Returns the numeric id that identifies the kind and namespace of the record encoded at offset
 * `start`.
 */
export const readKindNamespacePairId = (view: DataView, start: number): number =>
  view.getUint32(start, true);

/** Returns the offset just past the record encoded at `start`. */
export const recordEndOffset = (view: DataView, start: number): number =>
  versionAt(view, start) + view.getUint32(start + LENGTH, true);

const versionAt = (view: DataView, start: number): number =>
  start + HEAD_BYTES + view.getUint32(start + HAS_LEASES, true) * LEASE_BYTES * 2;

/** A record whose value is either parsed or still JSON text. */
export type RecordWithValue<Value> = Omit<StoredRecord, 'value'> & { readonly value: Value };

export type UnparsedRecord = RecordWithValue<string>;

export const readRecord = (
  from: RecordBytes,
  start: number,
  name: KindAndNamespace,
): StoredRecord => decodeRecord(from, start, name, parseJson) as StoredRecord;

/**
 * Decodes the record at offset `start`. `decode` converts the JSON text of its value. A caller that
 * has found the record by its key passes `key`, which saves decoding it.
 */
export function decodeRecord<Value>(
  { bytes, view }: RecordBytes,
  start: number,
  { kind, namespace }: KindAndNamespace,
  decode: (json: string) => Value,
  key?: string,
): RecordWithValue<Value> {
  const at = versionAt(view, start);
  const keyEnd = at + FIXED_BYTES + view.getUint16(at + KEY_BYTES, true);
  const flags = view.getUint16(at + FLAGS, true);
  const fence = view.getFloat64(at + FENCE, true);
  const ownerEnd = keyEnd + view.getUint16(at + OWNER_BYTES, true);
  const text = textAt(bytes, ownerEnd, recordEndOffset(view, start), (flags & PLAIN_VALUE) !== 0);
  const [lease, owned] = readLeases(view, start);
  const ownership =
    fence === NO_FENCE
      ? null
      : { owner: textAt(bytes, keyEnd, ownerEnd, false), fence, lease: owned };
  return {
    kind,
    namespace,
    key: key ?? textAt(bytes, at + FIXED_BYTES, keyEnd, (flags & PLAIN_KEY) !== 0),
    version: view.getFloat64(at, true),
    value: decode(text),
    ownership,
    lease,
    createdAt: view.getFloat64(at + CREATED_AT, true) as LogTime,
    updatedAt: view.getFloat64(at + UPDATED_AT, true) as LogTime,
    index: view.getFloat64(at + INDEX, true) as LogIndex,
  };
}

/** The UTF-8 bytes of a key. Those of a stored key are valid until the next write. */
export interface KeyBytes {
  readonly bytes: Buffer;
  readonly from: number;
  readonly to: number;
}

export function readKeyBytes({ bytes, view }: RecordBytes, start: number): KeyBytes {
  const at = versionAt(view, start);
  const from = at + FIXED_BYTES;
  return { bytes, from, to: from + view.getUint16(at + KEY_BYTES, true) };
}

/**
 * A record without an owner and a lease, whose key needs no escapes in JSON. The value follows the
 * key in `bytes`. The offsets are valid until the next write.
 */
export interface PlainRecord extends Pick<StoredRecord, 'version' | 'createdAt' | 'updatedAt'> {
  readonly bytes: Buffer;
  readonly keyAt: number;
  readonly valueAt: number;
  readonly end: number;
}

const SPACE = 0x20;
const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** Returns null if the record encoded at `start` is not plain. */
export function readPlainRecord({ bytes, view }: RecordBytes, start: number): PlainRecord | null {
  const at = versionAt(view, start);
  if (at !== start + HEAD_BYTES || view.getFloat64(at + FENCE, true) !== NO_FENCE) return null;
  const keyAt = at + FIXED_BYTES;
  const valueAt = keyAt + view.getUint16(at + KEY_BYTES, true);
  for (let next = keyAt; next < valueAt; next += 1) {
    const byte = bytes[next] as number;
    if (byte < SPACE || byte === QUOTE || byte === BACKSLASH) return null;
  }
  return {
    bytes,
    keyAt,
    valueAt,
    end: recordEndOffset(view, start),
    version: view.getFloat64(at, true),
    createdAt: view.getFloat64(at + CREATED_AT, true) as LogTime,
    updatedAt: view.getFloat64(at + UPDATED_AT, true) as LogTime,
  };
}

/** Returns true if the record encoded at `start` has this key. */
export function recordHasKey({ bytes, view }: RecordBytes, start: number, key: string): boolean {
  const at = versionAt(view, start);
  const keyBytes = view.getUint16(at + KEY_BYTES, true);
  const from = at + FIXED_BYTES;
  if ((view.getUint16(at + FLAGS, true) & PLAIN_KEY) === 0) {
    return key === textAt(bytes, from, from + keyBytes, false);
  }
  if (keyBytes !== key.length) return false;
  for (let unit = 0; unit < keyBytes; unit += 1) {
    if (bytes[from + unit] !== key.charCodeAt(unit)) return false;
  }
  return true;
}

/**
 * Writes a key as UTF-8 and returns its byte length. Most keys are short and ASCII, and for those a
 * loop is faster than `Buffer.write`.
 */
function writeKey(bytes: Buffer, key: string, at: number): number {
  for (let unit = 0; unit < key.length; unit += 1) {
    const code = key.charCodeAt(unit);
    if (code > 0x7f) return bytes.write(key, at);
    bytes[at + unit] = code;
  }
  return key.length;
}

/** Returns an upper bound on a string's UTF-8 size: at most three bytes per UTF-16 code unit. */
const bytesMaxOf = (text: string): number =>
  text.length <= SHORT ? text.length * 3 : Buffer.byteLength(text);

const textAt = (bytes: Buffer, from: number, to: number, isPlain: boolean): string =>
  bytes.toString(isPlain ? 'latin1' : 'utf8', from, to);
