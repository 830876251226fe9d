import type { PartitionId } from '@metad/foundation';
import type { Entry } from '../../core/index.js';
import { ByteReader, readEntries } from '../../codec/index.js';
import { LogCorruption } from './log-corruption.js';
import type { LogRecordSource } from './partition/partition-log.js';
import {
  isRecordBodyIntact,
  readRecordHeader,
  RECORD_HEADER_BYTES,
  RecordHeader,
  RecordType,
  segmentChecksumSeed,
} from './format/record.js';
import type { RecordLocation } from './partition/record-location-index.js';
import type { Segments } from './segments.js';

const WINDOW_BYTES = 256 * 1024;
/**
 * The reader uses read-ahead if the next requested record starts at most this many bytes after the
 * previous one. Reading this many extra bytes costs about as much as one more system call.
 */
const GAP_BYTES_MAX = 8 * 1024;

/**
 * Reads log records from disk and verifies their checksums.
 *
 * If successive reads are close together in the file, the reader reads ahead into a buffer.
 * Otherwise it reads only the requested record. The partitions share one log, so unconditional
 * read-ahead would make every partition read the whole log. The buffer never becomes stale, because
 * it holds only bytes that were already written, and those never change.
 */
export class RecordReader implements LogRecordSource {
  private window = new Uint8Array(0);
  private windowSegment = -1;
  private windowFrom = 0;
  private windowTo = 0;
  /**
   * File offset at which the most recently read record ends. It is used to detect sequential reads.
   */
  private recordTo = 0;
  private readonly header = new RecordHeader();
  private readonly reader = new ByteReader(new Uint8Array(0));

  /** Returns the bytes of a record that is still in a write buffer, or null if it is in its file. */
  unwrittenRecord: (location: RecordLocation) => Uint8Array | null = () => null;

  constructor(private readonly segments: Segments) {}

  entriesAt(slot: RecordLocation, partition: PartitionId): readonly Entry[] {
    const unwritten = this.unwrittenRecord(slot);
    const at = unwritten === null ? this.load(slot) : 0;
    const end = at + slot.length;
    const { header } = this;
    const window = unwritten ?? this.window;
    const sound =
      readRecordHeader(
        window,
        at,
        end,
        segmentChecksumSeed(this.segments.salt, slot.segment),
        header,
      ) &&
      isRecordBodyIntact(window, at, end, header) &&
      (header.type === RecordType.entries || header.type === RecordType.moved) &&
      header.partition === partition &&
      header.index === slot.first;
    if (!sound) throw this.corruption(slot);
    this.reader.reset(window, at + RECORD_HEADER_BYTES, end);
    return readEntries(this.reader);
  }

  private corruption(slot: RecordLocation): LogCorruption {
    this.windowSegment = -1;
    const file = this.segments.pathOf(slot.segment);
    return new LogCorruption(file, slot.offset, 'a record is damaged');
  }

  /**
   * Loads a log record into the read buffer unless it is already there, and returns the record's
   * offset in the buffer.
   */
  private load(slot: RecordLocation): number {
    const held =
      slot.segment === this.windowSegment &&
      slot.offset >= this.windowFrom &&
      slot.offset + slot.length <= this.windowTo;
    if (!held) this.fill(slot);
    this.recordTo = slot.offset + slot.length;
    return slot.offset - this.windowFrom;
  }

  private fill(slot: RecordLocation): void {
    const segment = this.segments.get(slot.segment);
    const gap = slot.offset - this.recordTo;
    const isNear = slot.segment === this.windowSegment && gap >= 0 && gap <= GAP_BYTES_MAX;
    const window = isNear ? Math.max(slot.length, WINDOW_BYTES) : slot.length;
    const wanted = Math.min(window, segment.end - slot.offset);
    if (this.window.length < wanted) this.window = new Uint8Array(Math.max(wanted, WINDOW_BYTES));
    const read = segment.file.read(this.window.subarray(0, wanted), slot.offset);
    if (read < slot.length) throw this.corruption(slot);
    this.windowSegment = slot.segment;
    this.windowFrom = slot.offset;
    this.windowTo = slot.offset + read;
  }
}
