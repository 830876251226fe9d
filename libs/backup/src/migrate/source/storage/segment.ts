import { crc32c } from '@node-rs/crc32';
import { readLogRecord, RECORD_HEADER_BYTES, RECORD_TYPES, type LogRecord } from './log-record.js';

export const SEGMENT_HEADER_BYTES = 64;
/** Body length of a batch record in release 0.1. Later releases use 16. */
const BATCH_BODY_BYTES = 12;
export const BATCH_RECORD_BYTES = RECORD_HEADER_BYTES + BATCH_BODY_BYTES;
const MARK_PAGE_BYTES = 4096;

export const segmentName = (sequence: number): string =>
  `${String(sequence).padStart(12, '0')}.log`;

export interface Batch {
  readonly number: number;
  readonly offset: number;
  readonly end: number;
  /** The log was durable up to this position when the batch was written. */
  readonly durable: { readonly segment: number; readonly offset: number };
  /** The records before the first damaged record header. */
  readonly records: readonly LogRecord[];
  readonly hasAllHeaders: boolean;
}

/** The contents of a log file: a header, batches, unused space, and two pages with a mark each. */
export class Segment {
  constructor(
    readonly sequence: number,
    private readonly bytes: Buffer,
    private readonly seed: number,
  ) {}

  get hasLaterVersion(): boolean {
    const { bytes } = this;
    return (
      bytes.length >= SEGMENT_HEADER_BYTES &&
      bytes.toString('latin1', 0, 8) === 'METADLOG' &&
      crc32c(bytes.subarray(0, 20)) === bytes.readUInt32LE(20) &&
      bytes.readUInt16LE(8) !== 1
    );
  }

  /** Release 0.2 changed the batch record without changing the version in the header. */
  get hasLaterBatchFormat(): boolean {
    const record = readLogRecord(this.bytes, SEGMENT_HEADER_BYTES, this.seed);
    return record !== null && record.bodyBytes !== BATCH_BODY_BYTES;
  }

  /** The end of the newest batch according to the marks, or 0 if there is no mark. */
  get markedEnd(): number {
    const ends = [1, 2].map((page) => {
      const mark = readLogRecord(this.bytes, this.bytes.length - page * MARK_PAGE_BYTES, this.seed);
      return mark?.type === RECORD_TYPES.mark && mark.body?.length === 4
        ? mark.body.readUInt32LE(0)
        : 0;
    });
    return Math.max(...ends);
  }

  /** Returns null unless an intact batch record is at `offset`. */
  readBatch(offset: number): Batch | null {
    const { bytes, seed } = this;
    if (bytes[offset] !== BATCH_BODY_BYTES || bytes[offset + 4] !== RECORD_TYPES.batch) return null;
    const first = readLogRecord(bytes, offset, seed);
    if (!first?.body) return null;
    let next = offset + BATCH_RECORD_BYTES;
    const end = next + first.body.readUInt32LE(0);
    const upToEnd = bytes.subarray(0, end);
    const records: LogRecord[] = [];
    for (;;) {
      const record = readLogRecord(upToEnd, next, seed);
      if (record === null) break;
      records.push(record);
      next += RECORD_HEADER_BYTES + record.bodyBytes;
    }
    const durable = { segment: first.body.readUInt32LE(4), offset: first.body.readUInt32LE(8) };
    const hasAllHeaders = next === end && end <= bytes.length;
    return { number: first.index, offset, end, durable, records, hasAllHeaders };
  }

  /** Yields the batches that begin at or after `from`, whatever lies between them. */
  *findBatches(from: number): Generator<Batch> {
    let offset = this.bytes.indexOf(BATCH_BODY_BYTES, from);
    while (offset >= 0) {
      const batch = this.readBatch(offset);
      if (batch !== null) yield batch;
      offset = this.bytes.indexOf(BATCH_BODY_BYTES, offset + 1);
    }
  }

  describeOffset(offset: number): string {
    return `${segmentName(this.sequence)} offset ${offset}`;
  }
}
