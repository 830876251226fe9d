import type { RecordBody } from '@metad/contract';

type IndexEntries = (record: RecordBody) => readonly string[];

/**
 * Prevents lost wake-ups. A call may find no room and return the status `waiting`. If room appears
 * before the cache shows that status, a watch that looks up the waiting records misses this one.
 * The tracker therefore remembers the index entries that watches look up during each call.
 */
export class LookupTracker {
  private readonly calls = new Map<string, { before: RecordBody; lookups: Set<string> }>();

  constructor(private readonly entriesOf: IndexEntries) {}

  begin(key: string, before: RecordBody): void {
    this.calls.set(key, { before, lookups: new Set() });
  }

  add(entry: string): void {
    for (const { lookups } of this.calls.values()) lookups.add(entry);
  }

  /** Returns true if the record has gained an index entry that a watch looked up since `begin`. */
  end(key: string, after: RecordBody | null): boolean {
    const call = this.calls.get(key);
    this.calls.delete(key);
    if (call === undefined || after === null || call.lookups.size === 0) return false;
    const earlier = this.entriesOf(call.before);
    return this.entriesOf(after).some((one) => call.lookups.has(one) && !earlier.includes(one));
  }
}
