import type { SourceKeyValueBatch, SourceKeyValueEntry } from './key-source.js';
import { addressId, type MappedKey, type RecordMapper } from './record-mapper.js';

/** The current keys of the source store, grouped by the record that they describe. */
export class SourceImage {
  /** The keys of each record, by `addressId`. */
  readonly records = new Map<string, Map<string, MappedKey>>();
  readonly mapped = new Map<string, MappedKey>();
  /** Keys that no rule matches. */
  readonly unmapped = new Set<string>();

  constructor(private readonly mapper: RecordMapper) {}

  keysOf(id: string): MappedKey[] {
    return [...(this.records.get(id)?.values() ?? [])];
  }

  /** Returns the paths in `fields` that no readable value has, which are probably misspelled. */
  unusedPaths(): string[] {
    const isUsed = new Map<string, boolean>();
    for (const { match, assignments, error } of this.mapped.values()) {
      if (error !== undefined) continue;
      for (const { field, member, path } of match.selections ?? []) {
        const name = `${path} in ${match.rule.keys}`;
        const isFound = assignments.some((each) => each.field === field && each.member === member);
        isUsed.set(name, isFound || isUsed.get(name) === true);
      }
    }
    return [...isUsed].filter(([, used]) => !used).map(([name]) => name);
  }

  /** Applies a batch, and returns the ids of the records whose keys it changed. */
  apply({ isWhole, entries }: SourceKeyValueBatch): Set<string> {
    const changed = new Set<string>();
    if (isWhole) {
      const listed = new Set(entries.map(({ key }) => key));
      for (const key of this.mapped.keys()) if (!listed.has(key)) this.drop(key, changed);
      this.unmapped.clear();
    }
    for (const entry of entries) {
      if (isSameEntry(this.mapped.get(entry.key)?.entry, entry)) continue;
      this.drop(entry.key, changed);
      if (entry.value !== null) this.add(entry, changed);
    }
    return changed;
  }

  private add(entry: SourceKeyValueEntry, changed: Set<string>): void {
    const mapped = this.mapper.map(entry);
    if (mapped === null) {
      this.unmapped.add(entry.key);
      return;
    }
    const id = addressId(mapped.address);
    const keys = this.records.get(id) ?? new Map<string, MappedKey>();
    this.records.set(id, keys.set(entry.key, mapped));
    this.mapped.set(entry.key, mapped);
    changed.add(id);
  }

  private drop(key: string, changed: Set<string>): void {
    this.unmapped.delete(key);
    const mapped = this.mapped.get(key);
    if (mapped === undefined) return;
    const id = addressId(mapped.address);
    this.mapped.delete(key);
    this.records.get(id)?.delete(key);
    if (this.records.get(id)?.size === 0) this.records.delete(id);
    changed.add(id);
  }
}

const isSameEntry = (one: SourceKeyValueEntry | undefined, other: SourceKeyValueEntry): boolean =>
  one?.revision === other.revision && one.value === other.value && one.error === other.error;
