import type { StoredRecord } from '@metad/eventsourcing';
import type { Chunk, HeldChunks } from '../off-heap/chunks.js';
import type { RecordName } from './record-names.js';
import { endAt, nameAt, readRecord } from './stored-record.js';

/** Bytes in one block of an image, about. */
const BLOCK_BYTES = 256 * 1024;
export const BLOCK_HEAD_BYTES = 8;

/** Before each record in the heap: its row, and when it died (4 each). */
export const PREFIX_BYTES = 8;
export const DIED = 4;

/**
 * Records of a partition at one moment. Their bytes never change, and each says by which image it
 * was replaced or removed: so nothing is done for a record when the image is taken.
 */
export class RecordImage {
  /** Where each chunk ended. */
  private readonly ends: readonly number[];

  constructor(
    private readonly held: HeldChunks,
    /** Images are counted: what died after this one was taken bears a higher number. */
    private readonly number: number,
    /** By number; null for one that no record of this image bears. */
    readonly names: readonly (RecordName | null)[],
    readonly count: number,
  ) {
    this.ends = held.chunks.map((chunk) => (chunk === null ? 0 : chunk.end));
  }

  /** In no particular order; each is made when it is asked for. */
  *records(): Generator<StoredRecord> {
    for (const [chunk, at] of this.places()) {
      yield readRecord(chunk, at, this.names[nameAt(chunk.view, at)] as RecordName);
    }
  }

  /** Blocks of bytes, each with how many records and bytes follow, and then those records. */
  *blocks(): Generator<Buffer> {
    let [records, bytes]: [Buffer[], number] = [[], 0];
    for (const [chunk, at] of this.places()) {
      const record = chunk.bytes.subarray(at, endAt(chunk.view, at));
      records.push(record);
      bytes += record.length;
      if (bytes < BLOCK_BYTES) continue;
      yield blockOf(records, bytes);
      [records, bytes] = [[], 0];
    }
    if (bytes > 0) yield blockOf(records, bytes);
  }

  /** The image is not read after this. */
  release(): void {
    this.held.release();
  }

  private *places(): Generator<readonly [Chunk, number]> {
    if (this.count === 0) return;
    for (const [nth, chunk] of this.held.chunks.entries()) {
      if (chunk === null) continue;
      const { view } = chunk;
      const end = this.ends[nth] as number;
      for (let at = PREFIX_BYTES; at < end; at = endAt(view, at) + PREFIX_BYTES) {
        const died = view.getUint32(at - PREFIX_BYTES + DIED, true);
        if (died > 0 && died <= this.number) continue;
        if (this.names[nameAt(view, at)] !== null) yield [chunk, at];
      }
    }
  }
}

function blockOf(records: readonly Buffer[], bytes: number): Buffer {
  const head = Buffer.alloc(BLOCK_HEAD_BYTES);
  head.writeUInt32LE(records.length, 0);
  head.writeUInt32LE(bytes, 4);
  return Buffer.concat([head, ...records]);
}

/** How many records a block holds, and how many bytes follow its head. */
export const readBlockHead = (
  head: Buffer,
): { readonly count: number; readonly bytes: number } => ({
  count: head.readUInt32LE(0),
  bytes: head.readUInt32LE(4),
});

/** The records of a block, without its head. */
export function* readBlock(
  bytes: Buffer,
  names: readonly (RecordName | null)[],
): Generator<StoredRecord> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < bytes.length; at = endAt(view, at)) {
    yield readRecord({ bytes, view }, at, names[nameAt(view, at)] as RecordName);
  }
}
