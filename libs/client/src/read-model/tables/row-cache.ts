import { parseJson } from '@metad/foundation';
import type { Cell } from './row-codec.js';

/** The heap that an entry takes besides its characters: its slot in the map, and two string headers. */
const ENTRY_BYTES = 104;
const ABSENT = 'null';
/** The row must be read from the database. */
const UNKNOWN = '';

/** V8 stores a character in one byte or in two. */
const bytesOf = (id: string, entry: string): number => ENTRY_BYTES + 2 * (id.length + entry.length);

/**
 * The known rows of one table, including its unwritten changes. Each row is one JSON string, which
 * takes a fraction of the memory and of the garbage collector's time that an array of strings does.
 */
export class RowCache {
  /** In the order of their last change. */
  private readonly entries = new Map<string, string>();
  /** If true, a row without an entry is absent. */
  private isComplete = false;
  bytes = 0;

  /** Returns null if the row is absent, and undefined if only the database knows. */
  get(id: string): Cell[] | null | undefined {
    const entry = this.entries.get(id);
    if (entry === undefined) return this.isComplete ? null : undefined;
    return entry === UNKNOWN ? undefined : (parseJson(entry) as Cell[] | null);
  }

  /** Takes the value that `get` is to return. */
  set(id: string, cells: readonly Cell[] | null | undefined): void {
    const former = this.entries.get(id);
    if (former !== undefined) this.remove(id, former);
    if (cells === null && this.isComplete) return;
    const entry = cells === undefined ? UNKNOWN : cells === null ? ABSENT : JSON.stringify(cells);
    this.entries.set(id, entry);
    this.bytes += bytesOf(id, entry);
  }

  /** Removes the oldest entries until at least `bytes` are free, or none remains. */
  evict(bytes: number): void {
    const target = this.bytes - bytes;
    this.isComplete = false;
    for (const [id, entry] of this.entries) {
      if (this.bytes <= target) return;
      this.remove(id, entry);
    }
  }

  clear(isTableEmpty: boolean): void {
    if (this.entries.size > 0) this.entries.clear();
    this.bytes = 0;
    this.isComplete = isTableEmpty;
  }

  private remove(id: string, entry: string): void {
    this.entries.delete(id);
    this.bytes -= bytesOf(id, entry);
  }
}
