import type { Clock } from '@metad/foundation';
import type { FileSystem } from '../file-system-port.js';
import type { DiskSpace } from '../log-port.js';
import type { Segments } from './segments.js';
import type { BatchWriter } from './write/batch-writer.js';

export interface DiskLimits {
  /**
   * Maximum size of the log in bytes. Above it, commands that add data are rejected. 0 means no
   * limit.
   */
  readonly logBytesMax: number;
  /** Minimum number of bytes that must stay free on the file system. */
  readonly freeBytesMin: number;
}

const MEASURE_EVERY_MS = 1000;
/** Free space is also measured whenever the log's size has changed by this part of a segment. */
const MEASURE_EVERY_SEGMENTS = 1 / 16;
/**
 * After the disk is reported as full, usage must fall to this fraction of the limit before writes
 * are accepted again. The margin prevents rapid switching between the two states.
 */
const RESUME_FRACTION = 0.9;
/**
 * The part of the last segment that is kept for urgent writes: the commands of the system partition,
 * and the copies that let the log remove an old segment.
 */
const COMMAND_MARGIN_SEGMENTS = 1 / 4;
/** The part of the last segment that only votes and membership changes may use. */
const URGENT_MARGIN_SEGMENTS = 1 / 8;

/**
 * Reports a shortage of disk space (see `DiskSpace`), and decides whether the log has room for a
 * write before the write would fail.
 */
export class DiskSpaceMonitor {
  private latest: DiskSpace = 'enough';
  private freeBytes = Infinity;
  private measuredAt = -Infinity;
  private measuredLogBytes = 0;
  /** The size of the commands that were accepted, but have not reached the writer yet. */
  private reservedBytes = 0;
  /** True if a reservation has failed since the log last had space for another segment. */
  private hasRejected = false;

  constructor(
    private readonly fileSystem: FileSystem,
    private readonly segments: Segments,
    private readonly writer: Pick<BatchWriter, 'currentSegment' | 'bytesLeftInSegment'>,
    private readonly clock: Clock,
    private readonly limits: DiskLimits,
  ) {}

  space(): DiskSpace {
    const now = this.clock.monotonic();
    const { bytesOnDisk, bytesPerSegment } = this.segments;
    const changedSegments = Math.abs(bytesOnDisk - this.measuredLogBytes) / bytesPerSegment;
    if (now - this.measuredAt >= MEASURE_EVERY_MS || changedSegments >= MEASURE_EVERY_SEGMENTS) {
      this.measuredAt = now;
      this.measuredLogBytes = bytesOnDisk;
      this.latest = this.measure();
    }
    return this.latest;
  }

  /** See `NodeWriteAheadLog.diskHeadroom`. */
  headroom(): number {
    return this.space() === 'enough' ? Math.max(0, this.freeBytes - this.limits.freeBytesMin) : 0;
  }

  /** See `NodeWriteAheadLog.reserve`. */
  reserve(bytes: number, isUrgent: boolean): boolean {
    if (this.hasRoomFor(bytes, isUrgent ? URGENT_MARGIN_SEGMENTS : COMMAND_MARGIN_SEGMENTS)) {
      this.reservedBytes += bytes;
      return true;
    }
    this.hasRejected = true;
    this.latest = this.measure();
    return false;
  }

  releaseReserved(): void {
    this.reservedBytes = 0;
  }

  /** Returns true if a record of an old segment can be copied to the end of the log now. */
  hasRoomToCopyRecord(bytes: number): boolean {
    return this.hasRoomFor(bytes, URGENT_MARGIN_SEGMENTS);
  }

  /** Returns true if an old segment's needed records fit into the log. Reserves nothing. */
  hasRoomToCopySegment(liveBytes: number): boolean {
    const { segments } = this;
    const { bytesPerSegment, unwrittenBytes } = segments;
    const freeFiles = segments.filesFittingInto(this.measureFreeBytes());
    const neededBytes = liveBytes + bytesPerSegment * URGENT_MARGIN_SEGMENTS;
    return neededBytes <= unwrittenBytes + freeFiles * bytesPerSegment;
  }

  private hasRoomFor(bytes: number, marginSegments: number): boolean {
    const { segments, writer } = this;
    const { bytesPerSegment } = segments;
    const neededBytes = this.reservedBytes + bytes + bytesPerSegment * marginSegments;
    const readyFiles = segments.filesReadyAfter(writer.currentSegment);
    if (readyFiles >= 0 && neededBytes <= writer.bytesLeftInSegment) return true;
    if (readyFiles > 0 && neededBytes <= bytesPerSegment) return true;
    const freeFiles = segments.filesFittingInto(this.measureFreeBytes()) + Math.min(0, readyFiles);
    if (freeFiles >= 0 && neededBytes <= writer.bytesLeftInSegment) return true;
    // A write never spans two segments, so large writes may leave half of the space unused.
    return neededBytes <= Math.ceil(freeFiles / 2) * bytesPerSegment;
  }

  private measureFreeBytes(): number {
    try {
      this.freeBytes = this.fileSystem.freeBytes(this.segments.directory);
    } catch {
      // Keep the previous measurement. If the disk has failed, the next write reports the error.
    }
    return this.freeBytes;
  }

  private measure(): DiskSpace {
    const { segments, writer } = this;
    const { bytesOnDisk, bytesPerSegment, unwrittenBytes } = segments;
    // The log grows by whole segments, so it cannot use less free space than one segment.
    const canGrow = this.measureFreeBytes() >= bytesPerSegment;
    if (canGrow || segments.filesReadyAfter(writer.currentSegment) > 0) this.hasRejected = false;
    else if (this.hasRejected || unwrittenBytes < bytesPerSegment * COMMAND_MARGIN_SEGMENTS) {
      return 'exhausted';
    }
    const { logBytesMax, freeBytesMin } = this.limits;
    const relief = this.latest === 'enough' ? 1 : RESUME_FRACTION;
    const isLogTooLarge = logBytesMax > 0 && bytesOnDisk > logBytesMax * relief;
    return isLogTooLarge || !canGrow || this.freeBytes * relief < freeBytesMin ? 'low' : 'enough';
  }
}
