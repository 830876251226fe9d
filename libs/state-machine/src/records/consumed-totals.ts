import type { JsonRecordData, StoredRecord } from '@metad/eventsourcing';
import type { KindDeclaration } from '@metad/kinds';
import { amountIn, consumingFields, type KindRegistry } from '@metad/kinds/rules';
import { parentKeyOf } from './parent-key.js';

/**
 * How much of one remainder a record's children consume. The totals are big integers, because the
 * sum under a pending declaration is not bounded by any capacity.
 */
export interface ConsumedTotal {
  /** The total under the declarations that are in effect. */
  readonly current: bigint;
  /** The highest total that can result when each pending kind change is committed or rejected. */
  readonly pending: bigint;
}

/** A write of a child that the totals do not include yet. */
interface ProposedWrite {
  readonly before: StoredRecord | null;
  readonly after: StoredRecord;
}

/** Sums some fields of one kind's records for each parent. */
interface Sum {
  readonly amountOf: (data: JsonRecordData) => bigint;
  /** The sums that are not 0, keyed by the parent's namespace and key. */
  readonly byParent: Map<string, bigint>;
}

/** One kind's consumption of one remainder. The sums are the same object unless they can differ. */
interface Consumer {
  readonly kind: string;
  readonly remainder: string;
  readonly current: Sum;
  readonly pending: Sum;
}

interface ConsumingKind {
  readonly declaration: KindDeclaration;
  /** The kind's sums, keyed by the names and defaults of the fields that they add up. */
  readonly sums: Map<string, Sum>;
}

/**
 * Keeps the totals that children consume of their parents' remainders, in constant time per write.
 * The totals are derived from the records, so snapshots do not contain them.
 */
export class ConsumedTotals {
  private byChildKind = new Map<string, ConsumingKind>();
  private byParentKind = new Map<string, readonly Consumer[]>();

  /** Adopts new declarations. Only a kind whose consuming fields have changed is read again. */
  setKinds(registry: KindRegistry, recordsOf: (kind: string) => Iterable<StoredRecord>): void {
    const earlier = this.byChildKind;
    this.byChildKind = new Map();
    this.byParentKind = new Map();
    for (const { kind, declaration, next } of registry.kinds) {
      const pending = next?.declaration ?? declaration;
      const consuming = [...consumingFields(declaration), ...consumingFields(pending)];
      if (consuming.length === 0 || declaration.parent === undefined) continue;
      const sums = new Map<string, Sum>();
      const added: Sum[] = [];
      const sumOf = (remainder: string, under: KindDeclaration): Sum => {
        const { id, sum: empty } = emptySum(remainder, declaration, under);
        const sum = sums.get(id) ?? earlier.get(kind)?.sums.get(id) ?? empty;
        if (sum === empty) added.push(sum);
        sums.set(id, sum);
        return sum;
      };
      const consumers = [...new Set(consuming.map((one) => one.remainder))].map((remainder) => ({
        kind,
        remainder,
        current: sumOf(remainder, declaration),
        pending: sumOf(remainder, pending),
      }));
      const parent = declaration.parent.kind;
      this.byParentKind.set(parent, [...(this.byParentKind.get(parent) ?? []), ...consumers]);
      this.byChildKind.set(kind, { declaration, sums });
      if (added.length === 0) continue;
      for (const record of recordsOf(kind)) addChange(added, declaration, null, record);
    }
  }

  /** Returns true if a kind consumes a remainder under its current or its pending declaration. */
  isConsumer(kind: string): boolean {
    return this.byChildKind.has(kind);
  }

  replace(before: StoredRecord | null, after: StoredRecord | null): void {
    const consuming = this.byChildKind.get(((before ?? after) as StoredRecord).kind);
    if (consuming === undefined) return;
    addChange(consuming.sums.values(), consuming.declaration, before, after);
  }

  /** Returns what the children of `parent` consume, or would consume after the write of a child. */
  of(
    parent: Pick<StoredRecord, 'kind' | 'namespace' | 'key'>,
    remainder: string,
    write?: ProposedWrite,
  ): ConsumedTotal {
    const key = `${parent.namespace}/${parent.key}`;
    const total = { current: 0n, pending: 0n };
    for (const consumer of this.byParentKind.get(parent.kind) ?? []) {
      if (consumer.remainder !== remainder) continue;
      const own = write?.after.kind === consumer.kind ? write : undefined;
      const current = valueOf(consumer.current, key, own);
      const pending =
        consumer.pending === consumer.current ? current : valueOf(consumer.pending, key, own);
      total.current += current;
      total.pending += pending > current ? pending : current;
    }
    return total;
  }
}

/** Creates the sum of the fields that consume `remainder` in the declaration `under`. */
function emptySum(
  remainder: string,
  current: KindDeclaration,
  under: KindDeclaration,
): { readonly id: string; readonly sum: Sum } {
  const fields = consumingFields(under).filter((field) => field.remainder === remainder);
  const id = fields.map(({ name }) => `${name}=${amountIn({}, name, current, under)}`).join();
  const amountOf = (data: JsonRecordData): bigint =>
    fields.reduce((amount, { name }) => amount + amountIn(data, name, current, under), 0n);
  return { id, sum: { amountOf, byParent: new Map() } };
}

const growthOf = (sum: Sum, before: StoredRecord | null, after: StoredRecord | null): bigint =>
  (after === null ? 0n : sum.amountOf(after.value)) -
  (before === null ? 0n : sum.amountOf(before.value));

const valueOf = (sum: Sum, key: string, write?: ProposedWrite): bigint =>
  (sum.byParent.get(key) ?? 0n) + (write ? growthOf(sum, write.before, write.after) : 0n);

function addChange(
  sums: Iterable<Sum>,
  kind: KindDeclaration,
  before: StoredRecord | null,
  after: StoredRecord | null,
): void {
  const { namespace, value } = (before ?? after) as StoredRecord;
  const key = `${namespace}/${parentKeyOf(kind, value)}`;
  for (const sum of sums) {
    const total = valueOf(sum, key) + growthOf(sum, before, after);
    if (total === 0n) sum.byParent.delete(key);
    else sum.byParent.set(key, total);
  }
}
