import type { Clock } from '@metad/foundation';
import type { FileSystem } from '../file-system-port.js';

export interface DiskLimits {
  /** Log size in bytes above which commands that grow the state are rejected. 0 means no limit. */
  readonly logBytesMax: number;
  /** Minimum number of bytes that must stay free on the file system. */
  readonly freeBytesMin: number;
}

const MEASURE_EVERY_MS = 1000;
/**
 * A full disk counts as full until usage falls to this fraction of the limit, to avoid flapping.
 */
const RESUME_FRACTION = 0.9;

/**
 * Reports the disk as full well before writes fail, so that commands that grow the state can be
 * rejected. The remaining space is for deletes, administration, snapshots and compaction, which
 * free space.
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
