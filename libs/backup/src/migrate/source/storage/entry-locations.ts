const PAGE_ENTRIES = 256;
const FIELDS = 3;

/** An entry's term, and the position of the log record that holds the entry. */
export interface EntryLocation {
  readonly term: number;
  readonly segment: number;
  readonly offset: number;
}

const pageOf = (index: number): number => Math.floor(index / PAGE_ENTRIES);
const slotOf = (index: number): number => (index % PAGE_ENTRIES) * FIELDS;

/**
 * Maps log indexes to locations. The logs of all nodes are open at once and may hold many millions
 * of entries, so the locations are in typed arrays. Offset 0 marks an absent entry.
 */
export class EntryLocations {
  private readonly pages = new Map<number, Float64Array>();

  get(index: number): EntryLocation | null {
    const fields = this.pages.get(pageOf(index))?.subarray(slotOf(index));
    const [term = 0, segment = 0, offset = 0] = fields ?? [];
    return offset === 0 ? null : { term, segment, offset };
  }

  set(index: number, { term, segment, offset }: EntryLocation): void {
    const page = this.pages.get(pageOf(index)) ?? new Float64Array(PAGE_ENTRIES * FIELDS);
    this.pages.set(pageOf(index), page);
    page.set([term, segment, offset], slotOf(index));
  }

  /** Removes the locations outside the given indexes. */
  retain(first: number, last: number): void {
    for (const page of this.pages.keys()) {
      if (page < pageOf(first) || page > pageOf(last)) this.pages.delete(page);
    }
    this.pages.get(pageOf(first))?.fill(0, 0, slotOf(first));
    this.pages.get(pageOf(last))?.fill(0, slotOf(last) + FIELDS);
  }
}
