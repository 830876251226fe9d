import type { StoredRecord } from '@metad/eventsourcing';
import type { OffHeapChunk, SnapshotPinnedMemoryChunks } from '../off-heap/chunks.js';
import type { KindAndNamespace } from './kind-namespace-pairs.js';
import {
  decodeRecord,
  recordEndOffset,
  readKindNamespacePairId,
  readRecord,
  type UnparsedRecord,
} from './stored-record.js';

/** Approximate size of one block of records in a snapshot, in bytes. */
const BLOCK_BYTES = 256 * 1024;
export const SNAPSHOT_BLOCK_HEADER_BYTES = 8;

/**
 * Size of the prefix that precedes each record in memory. The first 4 bytes hold the number of the
 * record's metadata row. The other 4 bytes are 0 until the record is replaced or removed, and then
 * hold the sequence number of the first snapshot that must omit the record.
 */
export const RECORD_PREFIX_BYTES = 8;
export const TOMBSTONE_FIELD_OFFSET = 4;

/**
 * Point-in-time view of a partition's records. Taking the snapshot copies no records, because their
 * bytes are not overwritten while a snapshot uses them. A record that is replaced or removed is
 * tagged with the next snapshot's sequence number, so earlier snapshots still include it.
 */
export class RecordStoreSnapshot {
  /**
   * Number of bytes that had been written to each memory chunk when the snapshot was taken. Records
   * appended later are not part of the snapshot.
   */
  private readonly ends: readonly number[];

  constructor(
    private readonly held: SnapshotPinnedMemoryChunks,
    /**
     * Sequence number of this snapshot. Records that are replaced or removed after the snapshot was
     * taken are tagged with a higher number.
     */
    private readonly number: number,
    /**
     * The (kind, namespace) pairs, indexed by the numeric id that each record stores. An element is
     * null if this snapshot has no records with that id.
     */
    readonly names: readonly (KindAndNamespace | null)[],
    readonly count: number,
  ) {
    this.ends = held.chunks.map((chunk) => (chunk === null ? 0 : chunk.end));
  }

  /** Yields the snapshot's records in no particular order, decoding each on demand. */
  *records(): Generator<StoredRecord> {
    for (const [chunk, at] of this.places()) {
      yield readRecord(
        chunk,
        at,
        this.names[readKindNamespacePairId(chunk.view, at)] as KindAndNamespace,
      );
    }
  }

  /** Yields the same records as `records`, with their values as JSON text. */
  *unparsedRecords(): Generator<UnparsedRecord> {
    for (const [chunk, at] of this.places()) {
      const name = this.names[readKindNamespacePairId(chunk.view, at)] as KindAndNamespace;
      yield decodeRecord(chunk, at, name, String);
    }
  }

  /**
   * Yields the records in binary blocks. Each block starts with its record count and byte length.
   */
  *blocks(): Generator<Buffer> {
    let [records, bytes]: [Buffer[], number] = [[], 0];
    for (const [chunk, at] of this.places()) {
      const record = chunk.bytes.subarray(at, recordEndOffset(chunk.view, at));
      records.push(record);
      bytes += record.length;
      if (bytes < BLOCK_BYTES) continue;
      yield blockOf(records, bytes);
      [records, bytes] = [[], 0];
    }
    if (bytes > 0) yield blockOf(records, bytes);
  }

  /** Allows the snapshot's memory to be reused. The snapshot must not be read afterwards. */
  release(): void {
    this.held.release();
  }

  private *places(): Generator<readonly [OffHeapChunk, number]> {
    if (this.count === 0) return;
    for (const [nth, chunk] of this.held.chunks.entries()) {
      if (chunk === null) continue;
      const { view } = chunk;
      const end = this.ends[nth] as number;
      for (
        let at = RECORD_PREFIX_BYTES;
        at < end;
        at = recordEndOffset(view, at) + RECORD_PREFIX_BYTES
      ) {
        const died = view.getUint32(at - RECORD_PREFIX_BYTES + TOMBSTONE_FIELD_OFFSET, true);
        if (died > 0 && died <= this.number) continue;
        if (this.names[readKindNamespacePairId(view, at)] !== null) yield [chunk, at];
      }
    }
  }
}

function blockOf(records: readonly Buffer[], bytes: number): Buffer {
  const head = Buffer.alloc(SNAPSHOT_BLOCK_HEADER_BYTES);
  head.writeUInt32LE(records.length, 0);
  head.writeUInt32LE(bytes, 4);
  return Buffer.concat([head, ...records]);
}

/** Reads a block header: the number of records in the block and the number of bytes that follow. */
export const readSnapshotBlockHeader = (
  head: Buffer,
): { readonly count: number; readonly bytes: number } => ({
  count: head.readUInt32LE(0),
  bytes: head.readUInt32LE(4),
});

/** Decodes the records of a snapshot block. `bytes` excludes the block header. */
export function* readRecordBlock(
  bytes: Buffer,
  names: readonly (KindAndNamespace | null)[],
): Generator<StoredRecord> {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  for (let at = 0; at < bytes.length; at = recordEndOffset(view, at)) {
    yield readRecord(
      { bytes, view },
      at,
      names[readKindNamespacePairId(view, at)] as KindAndNamespace,
    );
  }
}
