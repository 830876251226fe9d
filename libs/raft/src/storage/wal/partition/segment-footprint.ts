/**
 * Records which log segments hold bytes of one partition's entries, including entries that have
 * been compacted or truncated. Only the records written since the log was opened are covered.
 */
export class SegmentFootprint {
  /** The lowest entry index written to each segment, in ascending order of the segments. */
  private readonly segments: { readonly sequence: number; lowestIndex: number }[] = [];

  /** Notes that a record beginning with entry `index` was appended to segment `sequence`. */
  add(sequence: number, index: number): void {
    const newest = this.segments.at(-1);
    if (newest?.sequence !== sequence) this.segments.push({ sequence, lowestIndex: index });
    else if (index < newest.lowestIndex) newest.lowestIndex = index;
  }

  /**
   * Makes the next purge rewrite every segment written so far. Entries that were discarded without
   * being committed can hold an erased value at any index, even above the index of the erasure.
   */
  noteDiscardedEntries(): void {
    for (const segment of this.segments) segment.lowestIndex = 0;
  }

  /** Returns the newest segment that holds an entry up to `index`, or 0 if there is none. */
  newestSegmentThrough(index: number): number {
    return this.segments.findLast(({ lowestIndex }) => lowestIndex <= index)?.sequence ?? 0;
  }

  /** Forgets the oldest segment of the log, which has been deleted. */
  forget(sequence: number): void {
    if (this.segments[0]?.sequence === sequence) this.segments.shift();
  }
}
