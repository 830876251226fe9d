import { ByteWriter } from '../../../codec/index.js';
import { BATCH_HEADER_RECORD_BYTES } from '../format/record.js';

export interface FlushWaiter {
  readonly resolve: () => void;
  readonly reject: (fault: Error) => void;
}

/** A buffer of log records that are written together, at a position assigned in advance. */
export class WriteBatch {
  number = 0;
  segment = 0;
  /** Checksum seed for the record headers in this batch. */
  seed = 0;
  /** Offset of the batch in its segment. */
  offset = 0;
  sync = false;
  readonly waiters: FlushWaiter[] = [];
  readonly writer = new ByteWriter(64 * 1024);

  begin(number: number): void {
    this.number = number;
    this.sync = false;
    this.waiters.length = 0;
    this.writer.reset();
    this.writer.skip(BATCH_HEADER_RECORD_BYTES);
  }

  /** Assigns the batch's position in the log. The batch must still be empty. */
  place(segment: number, offset: number, seed: number): void {
    this.segment = segment;
    this.offset = offset;
    this.seed = seed;
  }

  get isEmpty(): boolean {
    return this.writer.length === BATCH_HEADER_RECORD_BYTES;
  }

  /** Offset in the segment at which the next record will start. */
  get end(): number {
    return this.offset + this.writer.length;
  }
}
