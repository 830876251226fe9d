import { rejection, type Rejection, type StoredRecord } from '@metad/eventsourcing';
import { partitionKeyOf, valueAtPath, type KindDeclaration } from '../../index.js';
import { withDefaults } from '../field-values.js';

/** Index that enforces a kind's unique constraints among records with the same partition key. */
export class UniqueIndex {
  /** Maps the encoded values of a unique constraint to the key of the record that has them. */
  private readonly holders = new Map<string, string>();
  /**
   * Keys of the records that violate a unique constraint by duplicating another record's values.
   * Such records can exist only if they were written before the constraint was added.
   */
  private readonly others = new Map<string, string[]>();

  constructor(private readonly kind: KindDeclaration) {}

  replace(before: StoredRecord | null, after: StoredRecord | null): void {
    for (const [encoded] of this.uniqueValuesOf(before))
      this.drop(encoded, (before as StoredRecord).key);
    for (const [encoded] of this.uniqueValuesOf(after))
      this.hold(encoded, (after as StoredRecord).key);
  }

  /** Returns a rejection if another record has the same unique values, and null otherwise. */
  checkUnique(record: StoredRecord): Rejection | null {
    for (const [encoded, fields] of this.uniqueValuesOf(record)) {
      const holder = this.holders.get(encoded);
      const id = holder === record.key ? this.others.get(encoded)?.[0] : holder;
      if (id === undefined) continue;
      const message = `${record.kind} ${id} has the same ${fields.join(' and ')}`;
      return rejection('RULE_VIOLATED', 'unique', message, { fields, id });
    }
    return null;
  }

  private hold(encoded: string, key: string): void {
    const holder = this.holders.get(encoded);
    if (holder === undefined) this.holders.set(encoded, key);
    else if (this.others.has(encoded)) this.others.get(encoded)?.push(key);
    else this.others.set(encoded, [key]);
  }

  private drop(encoded: string, key: string): void {
    const others = this.others.get(encoded) ?? [];
    const left = others.filter((other) => other !== key);
    if (this.holders.get(encoded) === key) {
      const next = left.shift();
      if (next === undefined) this.holders.delete(encoded);
      else this.holders.set(encoded, next);
    }
    if (left.length > 0) this.others.set(encoded, left);
    else if (others.length > 0) this.others.delete(encoded);
  }

  private uniqueValuesOf(record: StoredRecord | null): (readonly [string, readonly string[]])[] {
    const { unique = [] } = this.kind;
    if (record === null) return [];
    const scope = partitionKeyOf(this.kind, record.namespace, record.value);
    const data = withDefaults(this.kind.fields, record.value);
    return unique.flatMap((fields, at) => {
      const values = fields.map((path) => valueAtPath(data, path));
      if (values.some((value) => value === undefined)) return [];
      return [[JSON.stringify([scope, record.namespace, at, ...values]), fields] as const];
    });
  }
}
