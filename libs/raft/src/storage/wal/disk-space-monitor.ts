import type { Clock } from '@metad/foundation';
import type { FileSystem } from '../file-system-port.js';
import type { DiskSpace } from '../log-port.js';
import type { Segments } from './segments.js';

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
 * The part of the last segment that commands may not use. It is kept for the writes in flight,
 * votes, membership changes and the system partition.
 */
const LAST_RESERVE_SEGMENTS = 1 / 4;

/** Reports a shortage of disk space before a write to the log would fail. See `DiskSpace`. */
export class DiskSpaceMonitor {
  private latest: DiskSpace = 'enough';
  private freeBytes = Infinity;
  private measuredAt = -Infinity;
  private measuredLogBytes = 0;

  constructor(
    private readonly fileSystem: FileSystem,
    private readonly segments: Segments,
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

  private measure(): DiskSpace {
    const { directory, bytesOnDisk, bytesPerSegment, unwrittenBytes } = this.segments;
    try {
      this.freeBytes = this.fileSystem.freeBytes(directory);
    } catch {
      // Keep the previous measurement. If the disk has failed, the next write reports the error.
    }
    // The log grows by whole segments, so it cannot use less free space than one segment.
    const canGrow = this.freeBytes >= bytesPerSegment;
    if (!canGrow && unwrittenBytes < bytesPerSegment * LAST_RESERVE_SEGMENTS) return 'exhausted';
    const { logBytesMax, freeBytesMin } = this.limits;
    const relief = this.latest === 'enough' ? 1 : RESUME_FRACTION;
    const isLogTooLarge = logBytesMax > 0 && bytesOnDisk > logBytesMax * relief;
    return isLogTooLarge || !canGrow || this.freeBytes * relief < freeBytesMin ? 'low' : 'enough';
  }
}
