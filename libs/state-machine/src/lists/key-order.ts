import type { KeyBytes } from '../records/stored-record.js';

const SLASH = 0x2f;

/** Orders record keys as the SQL tables do: field by field, and each field by its bytes. */
export function compareRecordKeys(one: KeyBytes, other: KeyBytes): number {
  let at = one.from;
  let otherAt = other.from;
  for (; at < one.to && otherAt < other.to; at += 1, otherAt += 1) {
    const byte = one.bytes[at] as number;
    const otherByte = other.bytes[otherAt] as number;
    if (byte === otherByte) continue;
    // A slash ends a field, and a field precedes every longer one that begins with it.
    if (byte === SLASH) return -1;
    return otherByte === SLASH ? 1 : byte - otherByte;
  }
  return one.to - at - (other.to - otherAt);
}

export function encodeKey(key: string): KeyBytes {
  const bytes = Buffer.from(key);
  return { bytes, from: 0, to: bytes.length };
}

export const decodeKey = ({ bytes, from, to }: KeyBytes): string =>
  bytes.toString('utf8', from, to);

/**
 * Returns the number of leading items that pass a test. No item that passes may follow one that fails.
 * The first `passed` items are not tested.
 */
export function countLeading<Item>(
  items: readonly Item[],
  passes: (item: Item) => boolean,
  passed = 0,
): number {
  let low = passed;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (passes(items[middle] as Item)) low = middle + 1;
    else high = middle;
  }
  return low;
}
