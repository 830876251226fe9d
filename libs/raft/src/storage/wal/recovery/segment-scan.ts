import type { DiskFile, FileSystem } from '../../file-system-port.js';
import {
  BATCH_HEADER_BODY_BYTES,
  BATCH_HEADER_RECORD_BYTES,
  BatchHeader,
  isRecordBodyIntact,
  LOG_FORMAT_VERSION,
  readBatchHeader,
  readRecordHeader,
  RECORD_HEADER_BYTES,
  RecordHeader,
  segmentChecksumSeed,
} from '../format/record.js';
import { readSegmentHeader, segmentFileName } from '../segments.js';

/** Whether an offset in a segment holds an intact batch, a damaged batch, or no batch. */
export type BatchIntegrity = 'sound' | 'damaged' | 'none';

/** Called for each record of a batch; `sound` is false when its body is damaged. */
type RecordVisitor = (header: RecordHeader, offset: number, sound: boolean) => void;

/** Thrown when a log segment has an unsupported format version. Nothing has been modified. */
export class UnknownLogFormat extends Error {
  override readonly name = 'UnknownLogFormat';
}

/**
 * A buffer that is reused for reading one log segment after another. Allocating a new buffer for
 * each segment would take several times as long as reading the data.
 */
export class SegmentReadBuffer {
  private bytes = new Uint8Array(0);
  /** The buffer contains only zeros from this offset on. */
  private zerosFrom = 0;

  /**
   * Reads up to `bytesMax` bytes from the start of a file. The newest segments are preallocated and
   * mostly unused, so their trailing zeros are not copied, and those pages are never touched.
   */
  read(file: DiskFile, bytesMax: number): SegmentContents {
    const length = Math.min(file.size(), bytesMax);
    const zerosFrom = findTrailingZeros(file, length);
    if (this.bytes.length < length) this.bytes = new Uint8Array(length);
    else this.bytes.fill(0, zerosFrom, this.zerosFrom);
    this.zerosFrom = zerosFrom;
    const count = file.read(this.bytes.subarray(0, zerosFrom), 0);
    return { bytes: this.bytes.subarray(0, count < zerosFrom ? count : length), zerosFrom };
  }
}

interface SegmentContents {
  readonly bytes: Uint8Array;
  /** All bytes from this offset on are zero. Zeros may also precede it. */
  readonly zerosFrom: number;
}

const zeros = new Uint8Array(256 * 1024);
const window = new Uint8Array(zeros.length);

/** Returns an offset from which the first `length` bytes of a file are all zero. */
function findTrailingZeros(file: DiskFile, length: number): number {
  let end = length;
  while (end > window.length) {
    const count = file.read(window, end - window.length);
    if (count < window.length || Buffer.compare(window, zeros) !== 0) break;
    end -= window.length;
  }
  return end;
}

/**
 * Reads up to `bytesMax` bytes from the start of a log segment. Throws `UnknownLogFormat` if the
 * segment's format version is not supported.
 */
export function loadSegment(
  fileSystem: FileSystem,
  directory: string,
  sequence: number,
  salt: number,
  memory = new SegmentReadBuffer(),
  bytesMax = Infinity,
): SegmentScanner {
  const name = segmentFileName(sequence);
  const file = fileSystem.open(`${directory}/${name}`, 'read');
  try {
    const { bytes, zerosFrom } = memory.read(file, bytesMax);
    const header = readSegmentHeader(bytes);
    if (header !== null && header.version !== LOG_FORMAT_VERSION) {
      throw new UnknownLogFormat(
        `log segment ${name} has format ${header.version}, but this version supports format ` +
          `${LOG_FORMAT_VERSION}: start the version that wrote it`,
      );
    }
    return new SegmentScanner(sequence, bytes, zerosFrom, segmentChecksumSeed(salt, sequence));
  } finally {
    file.close();
  }
}

/** Parses the batches of one segment that has been loaded into memory. */
export class SegmentScanner {
  readonly claim = new BatchHeader();
  private readonly header = new RecordHeader();

  constructor(
    readonly sequence: number,
    readonly bytes: Uint8Array,
    private readonly zerosFrom: number,
    private readonly seed: number,
  ) {}

  /**
   * Checks whether an intact write batch starts at `offset` in the segment. If a batch header is
   * found there, its decoded fields are stored in the property `claim`.
   */
  batchAt(offset: number): BatchIntegrity {
    if (!readBatchHeader(this.bytes, offset, this.bytes.length, this.seed, this.claim))
      return 'none';
    let sound = true;
    const whole = this.visit(offset, (_header, _at, bodySound) => (sound &&= bodySound));
    return sound && whole ? 'sound' : 'damaged';
  }

  /**
   * Returns the offset at which the write batch that starts at `offset` ends. The batch's header
   * must already have been read by `batchAt` or `nextBatch`.
   */
  batchEnd(offset: number): number {
    return offset + BATCH_HEADER_RECORD_BYTES + this.claim.bytes;
  }

  /**
   * Calls `visitor` for each record of the write batch at `offset`. The batch's header must already
   * have been read by `batchAt` or `nextBatch`. Returns false if a damaged record header makes the
   * rest of the batch unreadable. Pass `isSound` to skip the body checksums of a batch that was
   * already verified.
   */
  visit(offset: number, visitor: RecordVisitor, isSound = false): boolean {
    const { bytes, header } = this;
    const end = this.batchEnd(offset);
    let at = offset + BATCH_HEADER_RECORD_BYTES;
    while (at < end) {
      if (!readRecordHeader(bytes, at, Math.min(end, bytes.length), this.seed, header))
        return false;
      visitor(
        header,
        at,
        isSound || isRecordBodyIntact(bytes, at, Math.min(end, bytes.length), header),
      );
      at += RECORD_HEADER_BYTES + header.bodyBytes;
    }
    return at === end && end <= bytes.length;
  }

  /**
   * Returns the offset of the first write batch at or after `from`, or −1 if there is none. The
   * batch's header is decoded into `this.claim`.
   */
  nextBatch(from: number): number {
    const { bytes, seed, claim } = this;
    const written = bytes.subarray(0, this.zerosFrom);
    let at = written.indexOf(BATCH_HEADER_BODY_BYTES, from);
    while (at >= 0) {
      if (readBatchHeader(bytes, at, bytes.length, seed, claim)) return at;
      at = written.indexOf(BATCH_HEADER_BODY_BYTES, at + 1);
    }
    return -1;
  }
}
