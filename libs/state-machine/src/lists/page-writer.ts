import { formatIsoTime } from '@metad/eventsourcing';
import type { KindAndNamespace } from '../records/kind-namespace-pairs.js';
import type { PlainRecord } from '../records/stored-record.js';

const VERSION = Buffer.from('","version":');
const CREATED_AT = Buffer.from(',"createdAt":"');
const UPDATED_AT = Buffer.from('","updatedAt":"');
const DATA = Buffer.from('","data":');
const CLOSING_BRACE = 0x7d;
const COMMA = 0x2c;
/** Exceeds the size of an item without its head, its key and its value. */
const fixedBytesMax = 128;
/** A loop copies fewer bytes than this faster than `Buffer.copy` does. */
const SHORT_COPY_BYTES = 64;

/** Pages are written one at a time and without a pause, so they share this buffer. */
let out = Buffer.allocUnsafeSlow(64 * 1024);

/**
 * Writes the items of a page as JSON. A plain record is copied from its stored bytes, because building
 * the texts of a page would cost a third of a list's time. The result equals that of `recordToJson`.
 */
export class PageWriter {
  private readonly head: Buffer;
  /** The size of the items, with one separator each. */
  private end = 0;

  constructor(
    { kind, namespace }: KindAndNamespace,
    private readonly bytesMax: number,
  ) {
    this.head = Buffer.from(`{"kind":"${kind}","namespace":"${namespace}","id":"`);
  }

  /** The items as a JSON array. */
  get json(): string {
    return `[${out.toString('utf8', 0, Math.max(0, this.end - 1))}]`;
  }

  /** Returns false if the item does not fit. The first item fits whatever its size. */
  addText(item: string): boolean {
    this.reserve(Buffer.byteLength(item) + 1);
    return this.accept(this.end + out.write(item, this.end));
  }

  /** Like `addText`. */
  addPlain({ bytes, keyAt, valueAt, end, version, createdAt, updatedAt }: PlainRecord): boolean {
    this.reserve(this.head.length + fixedBytesMax + end - keyAt);
    let at = putBytes(bytes, putBytes(this.head, this.end), keyAt, valueAt);
    at = putAscii(`${version}`, putBytes(VERSION, at));
    at = putAscii(formatIsoTime(createdAt), putBytes(CREATED_AT, at));
    at = putAscii(formatIsoTime(updatedAt), putBytes(UPDATED_AT, at));
    at = putBytes(bytes, putBytes(DATA, at), valueAt, end);
    out[at] = CLOSING_BRACE;
    return this.accept(at + 1);
  }

  private accept(end: number): boolean {
    if (end >= this.bytesMax && this.end > 0) return false;
    out[end] = COMMA;
    this.end = end + 1;
    return true;
  }

  private reserve(bytes: number): void {
    if (this.end + bytes > out.length) out = Buffer.concat([out], 2 * (this.end + bytes));
  }
}

/** Copies bytes to the offset `at`, and returns the offset after them. */
function putBytes(from: Buffer, at: number, start = 0, end = from.length): number {
  if (end - start > SHORT_COPY_BYTES) return at + from.copy(out, at, start, end);
  const into = out;
  for (let next = start; next < end; next += 1) into[at + next - start] = from[next] as number;
  return at + end - start;
}

function putAscii(text: string, at: number): number {
  const into = out;
  for (let next = 0; next < text.length; next += 1) into[at + next] = text.charCodeAt(next);
  return at + text.length;
}
