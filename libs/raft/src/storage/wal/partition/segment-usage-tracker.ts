interface SegmentUsage {
  liveBytes: number;
  liveRecords: number;
  standings: number;
}

/**
 * Counts the records in each log segment that are still needed: records with entries that have not
 * been compacted or truncated, and each partition's newest metadata record. A segment without such
 * records can be deleted, oldest segment first.
 */
export class SegmentUsageTracker {
  private readonly uses = new Map<number, SegmentUsage>();
  /**
   * Number of the log segment that most recently received a record. That segment's usage counters
   * are cached, because the next record usually goes to the same segment.
   */
  private newestSegment = -1;
  private newest: SegmentUsage | null = null;
  /** Total size in bytes of the log records whose entries have not been compacted or truncated. */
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
   * Updates the per-segment usage counters after a partition has written a new metadata record to
   * segment `to`. `from` is the segment of the partition's previous metadata record, or −1 if there
   * was none.
   */
  moveStanding(from: number, to: number): void {
    if (from >= 0) this.of(from).standings -= 1;
    this.of(to).standings += 1;
  }

  isNeeded(segment: number): boolean {
    const use = this.uses.get(segment);
    return use !== undefined && (use.liveRecords > 0 || use.standings > 0);
  }

  /** Returns the total size in bytes of the records in a segment whose entries are still needed. */
  liveBytesIn(segment: number): number {
    return this.uses.get(segment)?.liveBytes ?? 0;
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
