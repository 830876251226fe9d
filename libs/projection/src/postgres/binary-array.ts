import type { ColumnValue } from '../table/table-shape.js';

/** PostgreSQL's names for the element types that an array parameter may have. */
export type PgArrayElementType = 'text' | 'integer' | 'bigint' | 'double precision' | 'boolean';

/** PostgreSQL's type OIDs for array elements. They are part of the protocol and never change. */
const OIDS: Readonly<Record<PgArrayElementType, number>> = {
  text: 25,
  integer: 23,
  bigint: 20,
  'double precision': 701,
  boolean: 16,
};

/** Size of an array header: dimension count, null flag, element type, length and lower bound. */
const HEADER_BYTES = 20;
const TWO_TO_32 = 2 ** 32;

/**
 * A buffer that is reused for encoding every array. It grows to fit the largest array encoded so
 * far. Each result is copied into a new buffer.
 */
let scratch = Buffer.allocUnsafe(64 * 1024);

/**
 * Encodes a one-dimensional array in PostgreSQL's binary format, which needs no escaping or
 * parsing. Throws TypeError if an element does not match `type`, because the server would misread
 * it.
 */
export function encodeBinaryArray(type: PgArrayElementType, cells: readonly ColumnValue[]): Buffer {
  let at = HEADER_BYTES;
  let nulls = 0;
  for (const cell of cells) {
    if (cell === null) {
      at = reserve(at, 4);
      scratch.writeInt32BE(-1, at);
      at += 4;
      nulls = 1;
    } else {
      at = writeElement(type, cell, at);
    }
  }
  scratch.writeInt32BE(1, 0);
  scratch.writeInt32BE(nulls, 4);
  scratch.writeInt32BE(OIDS[type], 8);
  scratch.writeInt32BE(cells.length, 12);
  scratch.writeInt32BE(1, 16);
  return Buffer.from(scratch.subarray(0, at));
}

function writeElement(
  type: PgArrayElementType,
  cell: string | number | boolean,
  at: number,
): number {
  switch (type) {
    case 'text': {
      if (typeof cell !== 'string') break;
      // A UTF-16 code unit takes at most three bytes in UTF-8.
      reserve(at, 4 + cell.length * 3);
      const bytes = scratch.write(cell, at + 4);
      scratch.writeInt32BE(bytes, at);
      return at + 4 + bytes;
    }
    case 'integer':
      if (typeof cell !== 'number') break;
      reserve(at, 8);
      scratch.writeInt32BE(4, at);
      return scratch.writeInt32BE(cell, at + 4);
    case 'bigint':
      if (!Number.isSafeInteger(cell)) break;
      reserve(at, 12);
      scratch.writeInt32BE(8, at);
      scratch.writeInt32BE(Math.floor((cell as number) / TWO_TO_32), at + 4);
      return scratch.writeUInt32BE((cell as number) >>> 0, at + 8);
    case 'double precision':
      if (typeof cell !== 'number') break;
      reserve(at, 12);
      scratch.writeInt32BE(8, at);
      return scratch.writeDoubleBE(cell, at + 4);
    case 'boolean':
      if (typeof cell !== 'boolean') break;
      reserve(at, 5);
      scratch.writeInt32BE(1, at);
      return scratch.writeUInt8(cell ? 1 : 0, at + 4);
  }
  throw new TypeError(`cannot encode a ${typeof cell} as PostgreSQL type ${type}`);
}

/** Grows the scratch buffer so that `bytes` more fit at offset `at`. Returns `at`. */
function reserve(at: number, bytes: number): number {
  if (at + bytes > scratch.length) {
    const larger = Buffer.allocUnsafe(Math.max(scratch.length * 2, at + bytes));
    scratch.copy(larger, 0, 0, at);
    scratch = larger;
  }
  return at;
}
