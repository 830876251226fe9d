import type { QueryResultItem, SqlRow } from '@metad/kinds/queries';

/**
 * Number of items that are encoded in one call, which is a third faster than a call for each. A
 * larger group would waste more work when it exceeds the size of the page.
 */
const groupItems = 25;

/** Collects the items of a page up to its limits, and keeps the JSON by which it measures them. */
export class PageBuilder {
  readonly items: QueryResultItem[] = [];
  /** The JSON of the items, separated by commas. */
  private text = '';
  /** The size of the items, with one separator each. */
  private bytes = 0;

  constructor(
    private readonly itemsMax: number,
    private readonly bytesMax: number,
    private readonly toItem: (row: SqlRow) => QueryResultItem,
  ) {}

  /** The items as a JSON array. */
  get json(): string {
    return `[${this.text}]`;
  }

  /** Adds rows until the page is full, and returns the number of rows that were added. */
  addRows(rows: readonly SqlRow[]): number {
    const before = this.items.length;
    const wanted = rows.slice(0, this.itemsMax - before);
    for (let start = 0; start < wanted.length; start += groupItems) {
      const group = wanted.slice(start, start + groupItems).map(this.toItem);
      const fits = this.addIfFitting(group) || group.every((item) => this.addIfFitting([item]));
      if (!fits) break;
    }
    return this.items.length - before;
  }

  /** Adds all of the items or none. The first item of a page fits whatever its size. */
  private addIfFitting(items: readonly QueryResultItem[]): boolean {
    const text = JSON.stringify(items).slice(1, -1);
    const bytes = this.bytes + Buffer.byteLength(text) + 1;
    if (bytes > this.bytesMax && this.items.length + items.length > 1) return false;
    this.text += this.items.length === 0 ? text : `,${text}`;
    this.bytes = bytes;
    this.items.push(...items);
    return true;
  }
}
