interface IndexEntry {
  /** The revision of the key's entry in the stream, or 0 if the stream has lost that entry. */
  readonly revision: number;
  /** The hash of the value, or null for a delete marker. */
  readonly hash: number | null;
  /** True until a record or a change has this key. A leftover key is deleted after the snapshot. */
  isLeftover: boolean;
}

/** Differs from the hash of every value, so a lost key is always written. */
const LOST_HASH = -1;
/** The number of entries that a scan examines between two pauses. */
export const SCAN_STEP = 4_096;

/** What one pass knows about the entries of its bucket. It holds hashes instead of values. */
export class BucketIndex {
  /** The number of messages that the stream must have. */
  messages = 0;
  /** The revision of the newest entry, or 0 if there is none. */
  newestRevision = 0;
  private readonly entries = new Map<string, IndexEntry>();
  /** The time at which each delete marker was stored, oldest first. */
  private readonly markers = new Map<string, number>();

  get size(): number {
    return this.entries.size;
  }

  get keysWithValues(): number {
    return this.messages - this.markers.size;
  }

  get(key: string): Readonly<IndexEntry> | undefined {
    return this.entries.get(key);
  }

  /** Records an entry that was read from the stream, or written to it. */
  set(key: string, entry: IndexEntry, storedAt: number): void {
    if ((this.entries.get(key)?.revision ?? 0) === 0) this.messages += 1;
    this.entries.set(key, entry);
    this.newestRevision = Math.max(this.newestRevision, entry.revision);
    this.markers.delete(key);
    if (entry.hash === null) this.markers.set(key, storedAt);
  }

  /** Records that the feed has named a key, which is therefore not deleted after the snapshot. */
  keep(key: string): void {
    const entry = this.entries.get(key);
    if (entry !== undefined) entry.isLeftover = false;
  }

  removeMarker(key: string): void {
    this.entries.delete(key);
    this.markers.delete(key);
    this.messages -= 1;
  }

  /** Records that the stream has lost all of its entries. Yields between steps of the scan. */
  *loseAllKeys(): Generator<void> {
    this.messages = 0;
    this.newestRevision = 0;
    this.markers.clear();
    let scanned = 0;
    for (const key of this.entries.keys()) {
      this.addLostKey(key);
      if (++scanned % SCAN_STEP === 0) yield;
    }
  }

  /**
   * Adds the keys of an earlier pass that the stream no longer has. A running watcher may still hold
   * their values, so each needs a value or a delete marker. Yields between steps of the scan.
   */
  *addLostKeys(earlier: BucketIndex, includesMarkers: boolean): Generator<void> {
    let scanned = 0;
    for (const [key, { hash }] of earlier.entries) {
      if ((hash !== null || includesMarkers) && !this.entries.has(key)) this.addLostKey(key);
      if (++scanned % SCAN_STEP === 0) yield;
    }
  }

  /** Yields the keys that the feed has not named, in groups that may be empty. */
  *leftovers(groupMax: number): Generator<string[]> {
    let group: string[] = [];
    let scanned = 0;
    for (const [key, { isLeftover }] of this.entries) {
      if (isLeftover) group.push(key);
      if (++scanned % SCAN_STEP !== 0 && group.length < groupMax) continue;
      yield group;
      group = [];
    }
    yield group;
  }

  /**
   * Returns the keys of the oldest markers from before `time`. The newest entry is never among them,
   * because readers wait for its revision.
   */
  markersBefore(time: number, countMax: number): string[] {
    const keys: string[] = [];
    for (const [key, storedAt] of this.markers) {
      if (storedAt >= time || keys.length === countMax) break;
      if (this.entries.get(key)?.revision !== this.newestRevision) keys.push(key);
    }
    return keys;
  }

  private addLostKey(key: string): void {
    this.entries.set(key, { revision: 0, hash: LOST_HASH, isLeftover: true });
  }
}
