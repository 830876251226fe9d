import type { Clock } from '@metad/foundation';
import type { FileSystem } from '../file-system-port.js';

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
/**
 * After the disk is reported as full, usage must fall to this fraction of the limit before writes
 * are accepted again. The margin prevents rapid switching between the two states.
 */
const RESUME_FRACTION = 0.9;

/**
 * Reports the disk as full well before writes would fail, so that the node can reject commands that
 * add data. The remaining space is reserved for deletes, administrative commands, snapshots and
 * compaction.
 */
export class DiskSpaceMonitor {
  private full = false;
  private measuredAt = -Infinity;

  constructor(
    private readonly fileSystem: FileSystem,
    private readonly directory: string,
    private readonly clock: Clock,
    private readonly limits: DiskLimits,
    private readonly logBytes: () => number,
  ) {}

  /** Returns true if a disk limit is exceeded. The result is cached for one second. */
  isFull(): boolean {
    const now = this.clock.monotonic();
    if (now - this.measuredAt < MEASURE_EVERY_MS) return this.full;
    this.measuredAt = now;
    const { logBytesMax, freeBytesMin } = this.limits;
    const relief = this.full ? RESUME_FRACTION : 1;
    const free = this.fileSystem.freeBytes(this.directory);
    const overLog = logBytesMax > 0 && this.logBytes() > logBytesMax * relief;
    this.full = overLog || free * relief < freeBytesMin;
    return this.full;
  }
}
