interface SegmentUsage {
  liveBytes: number;
  liveRecords: number;
  standings: number;
}

/**
 * Counts the live records in each segment: entry records that a partition may still read, and each
 * partition's newest state record. Segments without live records can be removed, oldest first.
 */
export class SegmentUsageTracker {
  private readonly uses = new Map<number, SegmentUsage>();
  /** Caches the segment that received the last record, which usually receives the next one too. */
  private newestSegment = -1;
  private newest: SegmentUsage | null = null;
  /** Bytes of all live entry records. */
  liveBytes = 0;

  addRecord(segment: number, bytes: number): void {
    if (segment !== this.newestSegment || this.newest === null) {
      this.newestSegment = segment;
      this.newest = this.of(segment);
    }
    const use = this.newest;
    use.liveBytes += bytes;
    use.liveRecords += 1;
    this.liveBytes += bytes;
  }

  dropRecord(segment: number, bytes: number): void {
    const use = this.of(segment);
    use.liveBytes -= bytes;
    use.liveRecords -= 1;
    this.liveBytes -= bytes;
  }

  /**
   * Notes that a partition's newest state record moved to segment `to`. `from` is −1 for the first.
   */
  moveStanding(from: number, to: number): void {
    if (from >= 0) this.of(from).standings -= 1;
    this.of(to).standings += 1;
  }

  isNeeded(segment: number): boolean {
    const use = this.uses.get(segment);
    return use !== undefined && (use.liveRecords > 0 || use.standings > 0);
  }

  forget(segment: number): void {
    this.uses.delete(segment);
    if (segment === this.newestSegment) this.newest = null;
  }

  private of(segment: number): SegmentUsage {
    let use = this.uses.get(segment);
    if (use === undefined) {
      use = { liveBytes: 0, liveRecords: 0, standings: 0 };
      this.uses.set(segment, use);
    }
    return use;
  }
}
