import { rejection, type Rejection, type StoredRecord } from '@metad/eventsourcing';
import type { KindDeclaration } from '../../index.js';
import {
  describeWhere,
  uniqueValuesOf,
  type SiblingConstraint,
  type UniqueValue,
} from './unique-values.js';

/** Index that enforces a kind's unique constraints among records with the same partition key. */
export class UniqueIndex {
  /** Maps the encoded values of a unique constraint to the key of the record that has them. */
  private readonly holders = new Map<string, string>();
  /**
   * Keys of the records that violate a unique constraint by duplicating another record's values.
   * Such records can exist only if they were written before the constraint was added.
   */
  private readonly others = new Map<string, string[]>();
  /**
   * Counts the records that share each value of a constraint with `alone`. A rejection names none of
   * them, because their order differs between a replica that has loaded a snapshot and one that has not.
   */
  private readonly sharers = new Map<string, number>();

  constructor(private readonly kind: KindDeclaration) {}

  replace(before: StoredRecord | null, after: StoredRecord | null): void {
    for (const { encoded, isShared } of this.valuesOf(before)) {
      if (isShared) this.countSharer(encoded, -1);
      else this.drop(encoded, (before as StoredRecord).key);
    }
    for (const { encoded, isShared } of this.valuesOf(after)) {
      if (isShared) this.countSharer(encoded, 1);
      else this.hold(encoded, (after as StoredRecord).key);
    }
  }

  /**
   * Returns a rejection if the record conflicts with another one, and null otherwise. `readStored` returns
   * the version of the record that the index has.
   */
  checkUnique(record: StoredRecord, readStored: () => StoredRecord | null): Rejection | null {
    for (const { encoded, constraint, isShared } of this.valuesOf(record)) {
      const holder = this.holders.get(encoded);
      const id = holder === record.key ? this.others.get(encoded)?.[0] : holder;
      if (id !== undefined) return takenRejection(record.kind, constraint, id);
      const all = isShared ? undefined : this.sharers.get(encoded);
      if (all === undefined) continue;
      const isOwn = this.valuesOf(readStored()).some(
        (one) => one.isShared && one.encoded === encoded,
      );
      const count = all - Number(isOwn);
      if (count > 0) return sharedRejection(record.kind, constraint, count);
    }
    return null;
  }

  private countSharer(encoded: string, step: number): void {
    const count = (this.sharers.get(encoded) ?? 0) + step;
    if (count === 0) this.sharers.delete(encoded);
    else this.sharers.set(encoded, count);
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

  private valuesOf(record: StoredRecord | null): UniqueValue[] {
    return record === null ? [] : uniqueValuesOf(this.kind, record.namespace, record.value);
  }
}

function takenRejection(kind: string, constraint: SiblingConstraint, id: string): Rejection {
  const { fields, where } = constraint;
  const message = `${kind} ${id} has the same ${fields.join(' and ')}`;
  return where === undefined
    ? rejection('RULE_VIOLATED', 'unique', message, { fields, id })
    : rejection('RULE_VIOLATED', 'unique', `${message}; ${describeRule(kind, constraint)}`, {
        fields,
        where,
        id,
      });
}

function sharedRejection(kind: string, constraint: SiblingConstraint, count: number): Rejection {
  const { fields, where } = constraint;
  const others = count === 1 ? `another ${kind} has` : `${count} other records have`;
  const message = `${others} the same ${fields.join(' and ')}; ${describeRule(kind, constraint)}`;
  return rejection('RULE_VIOLATED', 'unique', message, { fields, where, count });
}

const describeRule = (kind: string, { where = {}, alone }: SiblingConstraint): string =>
  alone
    ? `a ${kind} ${describeWhere(where)} must be alone`
    : `only one ${kind} ${describeWhere(where)} may have it`;
