import { readUint16At, readUint32At } from '../../../codec/index.js';
import type { ByteWriter } from '../../../codec/index.js';
import { checksum } from './checksum.js';

/**
 * On-disk format of the write-ahead log, version 1. All integers are little-endian.
 *
 * A segment is a 64-byte header followed by batches, and then zeros. A batch is the data of one
 * write: a `batch` record followed by the records of the partitions. Each record has this header:
 *
 *     0 u32 body length     8 u32 partition    16 u48 index    28 u32 CRC32C of the body
 *     4 u8  type           12 u32 sequence     22 u48 term     32 u32 CRC32C of bytes 0 … 31
 *     5 u8  flags
 *     6 u16 count
 *
 * The header checksum is seeded with the segment number and the log's random salt, which is stored
 * in the stamp file and in every segment header. Bytes from another file, or client data crafted to
 * look like a record, therefore never validate. The header and body have separate checksums, so
 * damage in a body can be attributed to its partition. `sequence` numbers the records of each
 * partition, so a gap reveals a lost record.
 *
 *     type       index           term       body
 *     batch      batch number    see below  u32 size of its records, three u32 (see below)
 *     entries    first entry     last term  a run of entries
 *     truncate   new last entry  –          –
 *     hardState  commit index    term       vote
 *     standing   last entry      its term   the rest of the partition's state
 *     moved      first entry     last term  entries copied from an older segment
 *
 * A `batch` record states the position (segment, offset) up to which the log was durable when the
 * batch was written. Invalid bytes before such a position were once acknowledged, so they are
 * corruption. Invalid bytes after the last such position are a torn tail. The record also names the
 * oldest segment that is still needed, so that recovery detects its loss.
 *
 * In a `batch` record, `partition` holds the id of the log session that wrote it. `sequence` and
 * `term`, unless 0, hold the id and last batch of a lost session whose loss has been handled. See
 * `disk-rollback-detector.ts`.
 */
export const LOG_FORMAT_VERSION = 1;
export const RECORD_HEADER_BYTES = 36;
export const BATCH_HEADER_BODY_BYTES = 16;
export const BATCH_HEADER_RECORD_BYTES = RECORD_HEADER_BYTES + BATCH_HEADER_BODY_BYTES;

export const RecordType = {
  batch: 1,
  entries: 2,
  truncate: 3,
  hardState: 4,
  standing: 5,
  moved: 6,
} as const;

/** Flag on `entries` and `moved` records: every entry has the term given in the header. */
export const RECORD_FLAG_SINGLE_TERM = 1;
/**
 * Flag on a partition state record (type `standing`) that was written after log damage was found or
 * repaired. It tells recovery to accept a gap in the partition's record sequence numbers before
 * this record.
 */
export const RECORD_FLAG_ALLOW_SEQUENCE_GAP = 1;

/** Returns the checksum seed for the record headers of one segment. */
export const segmentChecksumSeed = (salt: number, segment: number): number =>
  (salt + Math.imul(segment, 0x9e3779b1)) >>> 0;

/** The header of a log record. Instances are mutable and reused for each read or write. */
export class RecordHeader {
  bodyBytes = 0;
  type = 0;
  flags = 0;
  count = 0;
  partition = 0;
  sequence = 0;
  index = 0;
  term = 0;
  bodyChecksum = 0;
}

/**
 * Fills in the header, with length and checksums, of the record that starts at offset `at` and
 * extends to the end of `writer`.
 */
export function fillInLogRecordHeader(
  writer: ByteWriter,
  at: number,
  header: RecordHeader,
  seed: number,
): void {
  const bodyAt = at + RECORD_HEADER_BYTES;
  writer.putU32(at, writer.length - bodyAt);
  writeRecordHeader(writer, at, header, seed, checksum(writer.memory, bodyAt, writer.length));
}

function writeRecordHeader(
  writer: ByteWriter,
  at: number,
  header: RecordHeader,
  seed: number,
  bodyChecksum: number,
): void {
  writer.putU16(at + 4, header.type | (header.flags << 8));
  writer.putU16(at + 6, header.count);
  writer.putU32(at + 8, header.partition);
  writer.putU32(at + 12, header.sequence);
  writer.putU32(at + 16, header.index);
  writer.putU16(at + 20, header.index / 0x1_0000_0000);
  writer.putU16(at + 22, header.term);
  writer.putU32(at + 24, header.term / 0x1_0000);
  writer.putU32(at + 28, bodyChecksum);
  writer.putU32(at + 32, checksum(writer.memory, at, at + 32, seed));
}

/**
 * Reads the record header at offset `at`. Returns false if it is truncated or fails its checksum.
 */
export function readRecordHeader(
  bytes: Uint8Array,
  at: number,
  end: number,
  seed: number,
  into: RecordHeader,
): boolean {
  if (at + RECORD_HEADER_BYTES > end) return false;
  if (checksum(bytes, at, at + 32, seed) !== readUint32At(bytes, at + 32)) return false;
  into.bodyBytes = readUint32At(bytes, at);
  into.type = bytes[at + 4] as number;
  into.flags = bytes[at + 5] as number;
  into.count = readUint16At(bytes, at + 6);
  into.partition = readUint32At(bytes, at + 8);
  into.sequence = readUint32At(bytes, at + 12);
  into.index = readUint32At(bytes, at + 16) + readUint16At(bytes, at + 20) * 0x1_0000_0000;
  into.term = readUint16At(bytes, at + 22) + readUint32At(bytes, at + 24) * 0x1_0000;
  into.bodyChecksum = readUint32At(bytes, at + 28);
  return true;
}

/** Returns true if the body of the record at `at` ends by `end` and matches its checksum. */
export function isRecordBodyIntact(
  bytes: Uint8Array,
  at: number,
  end: number,
  header: RecordHeader,
): boolean {
  const from = at + RECORD_HEADER_BYTES;
  const to = from + header.bodyBytes;
  return to <= end && checksum(bytes, from, to) === header.bodyChecksum;
}

/**
 * The header of a batch, which is a group of log records written to disk in one write. The header
 * is stored as a record of type `batch`.
 */
export class BatchHeader {
  number = 0;
  /** Total size in bytes of the batch's records, excluding the batch header. */
  bytes = 0;
  /**
   * The log had been fsynced up to this segment number, and up to `durableOffset` within that
   * segment, when this batch was written.
   */
  durableSegment = 0;
  durableOffset = 0;
  /**
   * Number of the oldest log segment that was still needed when this batch was written. Recovery
   * uses it to detect missing segment files.
   */
  oldestSegment = 0;
  /**
   * Id of the log session (the period from one opening of the log to the next) that wrote the
   * batch.
   */
  life = 0;
  /**
   * Records that the node has already handled a loss of fsynced data, so that the loss is not
   * reported again. The value is the id of the log session (one run of the process) that wrote the
   * lost data, or 0 if this batch records no loss. `forgivenBatch` is the number of the last lost
   * batch.
   */
  forgivenLife = 0;
  forgivenBatch = 0;
}

const batchHeader = new RecordHeader();
batchHeader.type = RecordType.batch;

/** Writes the `batch` record into the space reserved for it at the start of `writer`. */
export function writeBatchHeader(writer: ByteWriter, claim: BatchHeader, seed: number): void {
  batchHeader.index = claim.number;
  batchHeader.partition = claim.life;
  batchHeader.sequence = claim.forgivenLife;
  batchHeader.term = claim.forgivenBatch;
  writer.putU32(0, BATCH_HEADER_BODY_BYTES);
  writer.putU32(RECORD_HEADER_BYTES, claim.bytes);
  writer.putU32(RECORD_HEADER_BYTES + 4, claim.durableSegment);
  writer.putU32(RECORD_HEADER_BYTES + 8, claim.durableOffset);
  writer.putU32(RECORD_HEADER_BYTES + 12, claim.oldestSegment);
  const bodyChecksum = checksum(writer.memory, RECORD_HEADER_BYTES, BATCH_HEADER_RECORD_BYTES);
  writeRecordHeader(writer, 0, batchHeader, seed, bodyChecksum);
}

const probe = new RecordHeader();

/**
 * Reads the batch header at offset `at` of a log segment. Returns false if there is no intact batch
 * header at that offset.
 */
export function readBatchHeader(
  bytes: Uint8Array,
  at: number,
  end: number,
  seed: number,
  into: BatchHeader,
): boolean {
  if (bytes[at] !== BATCH_HEADER_BODY_BYTES || bytes[at + 4] !== RecordType.batch) return false;
  if (!readRecordHeader(bytes, at, end, seed, probe)) return false;
  if (probe.type !== RecordType.batch || !isRecordBodyIntact(bytes, at, end, probe)) return false;
  into.number = probe.index;
  into.bytes = readUint32At(bytes, at + RECORD_HEADER_BYTES);
  into.durableSegment = readUint32At(bytes, at + RECORD_HEADER_BYTES + 4);
  into.durableOffset = readUint32At(bytes, at + RECORD_HEADER_BYTES + 8);
  into.oldestSegment = readUint32At(bytes, at + RECORD_HEADER_BYTES + 12);
  into.life = probe.partition;
  into.forgivenLife = probe.sequence;
  into.forgivenBatch = probe.term;
  return true;
}
