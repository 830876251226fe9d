const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const COMMA = 0x2c;
const [LIST, LIST_END] = [0x5b, 0x5d];
const [OBJECT, OBJECT_END] = [0x7b, 0x7d];

/** Returns true if the first non-whitespace byte opens a JSON array. */
export const startsWithJsonArray = (data: Uint8Array): boolean =>
  data[skipBlanks(data, 0)] === LIST;

/**
 * Splits a JSON array into the bytes of its elements without parsing or copying them:
 * `[{"a":1},{"b":2}]` yields `{"a":1}` and `{"b":2}`. Stops after `countMax + 1` elements.
 *
 * Returns null if the array is unterminated, is followed by other data, or has an empty element. An
 * element may still be invalid JSON. Its parser detects that later, and the other elements are not
 * affected.
 */
export function splitJsonArray(data: Uint8Array, countMax: number): Uint8Array[] | null {
  if (!startsWithJsonArray(data)) return null;
  const elements: Uint8Array[] = [];
  let start = skipBlanks(data, 0) + 1;
  let depth = 1;
  for (let at = start; at < data.length; at += 1) {
    const byte = data[at] as number;
    if (byte === QUOTE) at = endOfString(data, at + 1);
    else if (byte === OBJECT || byte === LIST) depth += 1;
    else if (byte === OBJECT_END || byte === LIST_END) depth -= 1;
    if (depth > 1 || (depth === 1 && byte !== COMMA)) continue;
    const first = skipBlanks(data, start);
    const isEnd = depth === 0;
    if (first < at) elements.push(data.subarray(first, at));
    else if (!isEnd || elements.length > 0) return null;
    if (isEnd) return isLast(data, at) ? elements : null;
    if (elements.length > countMax) return elements;
    start = at + 1;
  }
  return null;
}

/** Returns the offset of a string's closing quote, or an offset past the data if it is missing. */
function endOfString(data: Uint8Array, start: number): number {
  const { length } = data;
  let at = start;
  while (at < length) {
    const byte = data[at];
    if (byte === QUOTE) break;
    at += byte === BACKSLASH ? 2 : 1;
  }
  return at;
}

const isLast = (data: Uint8Array, at: number): boolean =>
  data[at] === LIST_END && skipBlanks(data, at + 1) === data.length;

function skipBlanks(data: Uint8Array, start: number): number {
  let at = start;
  while (isBlank(data[at])) at += 1;
  return at;
}

const isBlank = (byte: number | undefined): boolean =>
  byte === 0x20 || byte === 0x0a || byte === 0x0d || byte === 0x09;
