import type { RecordBody } from '@metad/contract';
import { deepFreeze } from '@metad/foundation';

/** Returns zero, one or several keys of a record in a secondary index. */
export type IndexFunction<R> = (record: R) => string | readonly string[] | undefined;

interface Index<R> {
  readonly valuesOf: IndexFunction<R>;
  readonly byValue: Map<string, Map<string, R>>;
  /**
   * The values under which each record was indexed. Calling `valuesOf` again could give others,
   * because the function may not be pure.
   */
  readonly valuesByKey: Map<string, readonly string[]>;
}

/**
 * One complete copy of a cache's records, by key and by every secondary index. A record is frozen when
 * the application first receives it, because freezing all records would make a load a quarter slower.
 */
export class IndexedRecords<R extends RecordBody> {
  readonly byKey = new Map<string, R>();
  private readonly indexes = new Map<string, Index<R>>();

  constructor(
    indexes: Readonly<Record<string, IndexFunction<R>>>,
    private readonly onError: (error: unknown) => void,
  ) {
    for (const name of Object.keys(indexes)) {
      const valuesOf: IndexFunction<R> = (record) => indexes[name]?.(deepFreeze(record));
      this.indexes.set(name, { valuesOf, byValue: new Map(), valuesByKey: new Map() });
    }
  }

  /** Stores a record, and returns the record that it replaces. */
  put(key: string, record: R): R | null {
    const before = this.remove(key);
    this.byKey.set(key, record);
    for (const { valuesOf, byValue, valuesByKey } of this.indexes.values()) {
      const values = this.evaluate(valuesOf, record);
      valuesByKey.set(key, values);
      for (const value of values) {
        const found = byValue.get(value);
        if (found === undefined) byValue.set(value, new Map([[key, record]]));
        else found.set(key, record);
      }
    }
    return before;
  }

  remove(key: string): R | null {
    const before = this.byKey.get(key);
    if (before === undefined) return null;
    this.byKey.delete(key);
    for (const { byValue, valuesByKey } of this.indexes.values()) {
      for (const value of valuesByKey.get(key) ?? []) {
        const found = byValue.get(value);
        found?.delete(key);
        if (found?.size === 0) byValue.delete(value);
      }
      valuesByKey.delete(key);
    }
    return before;
  }

  get(key: string): R | null {
    return deepFreeze(this.byKey.get(key) ?? null);
  }

  *all(): IterableIterator<R> {
    for (const record of this.byKey.values()) yield deepFreeze(record);
  }

  /** The index's function has received the records, so they are frozen. */
  find(name: string, value: string): R[] {
    const index = this.indexes.get(name);
    if (index === undefined) throw new Error(`this cache has no index named ${name}`);
    return [...(index.byValue.get(value)?.values() ?? [])];
  }

  private evaluate(valuesOf: IndexFunction<R>, record: R): readonly string[] {
    try {
      const value = valuesOf(record) ?? [];
      return typeof value === 'string' ? [value] : [...value];
    } catch (error) {
      this.onError(error);
      return [];
    }
  }
}
