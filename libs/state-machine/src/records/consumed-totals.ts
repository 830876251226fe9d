import type { JsonRecordData, StoredRecord } from '@metad/eventsourcing';
import type { CapacityUse, KindDeclaration, ReferenceDeclaration } from '@metad/kinds';
import {
  amountOfUse,
  capacityUsesOf,
  consumedAncestors,
  describeUse,
  targetIdOf,
  usesThroughReferences,
  type KindRegistry,
} from '@metad/kinds/rules';
import { NamespacedMap } from './namespaced-map.js';

/**
 * How much of one remainder of a record other records consume. The totals are big integers, because the
 * sum under a pending declaration is not bounded by any capacity.
 */
export interface ConsumedTotal {
  /** The total under the declarations that are in effect. */
  readonly current: bigint;
  /** The highest total that can result when each pending kind change is committed or rejected. */
  readonly pending: bigint;
}

/** A record in which another record of its namespace uses room. It need not exist. */
export interface CapacityTarget {
  readonly kind: string;
  readonly key: string;
  /** `pending` stands for a reference through which only the pending declaration consumes. */
  readonly relation: 'ancestor' | 'reference' | 'pending';
}

/** A write that is being checked, and whose use of capacity is not yet in the totals. */
interface ProposedWrite {
  readonly before: StoredRecord | null;
  readonly after: StoredRecord;
}

/** Sums what one kind's records use of one remainder, for each record that has that remainder. */
class Sum {
  /** The sums that are not 0, keyed by the target's namespace and key. */
  private readonly byTarget = new NamespacedMap<bigint>();

  constructor(
    private readonly uses: readonly CapacityUse[],
    private readonly current: KindDeclaration,
    private readonly under: KindDeclaration,
  ) {}

  add(record: StoredRecord | null, sign: 1n | -1n): void {
    if (record === null) return;
    for (const use of this.uses) {
      const key = targetIdOf(use, record.value);
      if (key === null) continue;
      const amount = amountOfUse(use, record.value, this.current, this.under);
      const total = (this.byTarget.get(record.namespace, key) ?? 0n) + sign * amount;
      if (total === 0n) this.byTarget.delete(record.namespace, key);
      else this.byTarget.set(record.namespace, key, total);
    }
  }

  of(namespace: string, key: string, write?: ProposedWrite): bigint {
    const total = this.byTarget.get(namespace, key) ?? 0n;
    if (write === undefined) return total;
    return total + this.usedBy(write.after, key) - this.usedBy(write.before, key);
  }

  private usedBy(record: StoredRecord | null, key: string): bigint {
    let amount = 0n;
    for (const use of this.uses) {
      if (record !== null && targetIdOf(use, record.value) === key)
        amount += amountOfUse(use, record.value, this.current, this.under);
    }
    return amount;
  }
}

/** One kind's consumption of one remainder. The sums are the same object unless they can differ. */
interface Consumer {
  readonly kind: string;
  readonly remainder: string;
  readonly current: Sum;
  readonly pending: Sum;
}

interface ConsumingKind {
  /** The ways to the targets of a record: its ancestors, nearest first, and then its references. */
  readonly paths: readonly (ReferenceDeclaration & Pick<CapacityTarget, 'relation'>)[];
  /** The kind's sums, keyed by the description of their uses. */
  readonly sums: ReadonlyMap<string, Sum>;
}

/**
 * Keeps the totals that records consume of other records' remainders, in constant time per write.
 * The totals are derived from the records, so snapshots do not contain them. They are complete, because
 * a record shares the partition of its ancestors, and consumes through a reference only in a gathered
 * namespace.
 */
export class ConsumedTotals {
  private byConsumerKind = new Map<string, ConsumingKind>();
  private byTargetKind = new Map<string, readonly Consumer[]>();

  /** Adopts new declarations. Only a kind whose uses have changed is read again. */
  setKinds(registry: KindRegistry, recordsOf: (kind: string) => Iterable<StoredRecord>): void {
    const earlier = this.byConsumerKind;
    this.byConsumerKind = new Map();
    this.byTargetKind = new Map();
    for (const { kind, declaration, next } of registry.kinds) {
      const pending = next?.declaration ?? declaration;
      const all = [...capacityUsesOf(declaration), ...capacityUsesOf(pending)];
      if (all.length === 0) continue;
      const sums = new Map<string, Sum>();
      const added: Sum[] = [];
      const sumOf = (name: string, under: KindDeclaration): Sum => {
        const uses = capacityUsesOf(under).filter((use) => remainderNameOf(use) === name);
        const id = uses.map((use) => describeUse(use, declaration, under)).join();
        const known = sums.get(id) ?? earlier.get(kind)?.sums.get(id);
        const sum = known ?? new Sum(uses, declaration, under);
        if (known === undefined) added.push(sum);
        sums.set(id, sum);
        return sum;
      };
      const remainders = new Map(all.map((use) => [remainderNameOf(use), use]));
      for (const [name, { kind: target, remainder }] of remainders) {
        const both = { current: sumOf(name, declaration), pending: sumOf(name, pending) };
        const known = this.byTargetKind.get(target) ?? [];
        this.byTargetKind.set(target, [...known, { kind, remainder, ...both }]);
      }
      this.byConsumerKind.set(kind, { paths: pathsOf(declaration, pending), sums });
      if (added.length === 0) continue;
      for (const record of recordsOf(kind)) for (const sum of added) sum.add(record, 1n);
    }
  }

  isConsumer(kind: string): boolean {
    return this.byConsumerKind.has(kind);
  }

  /** Lists once each record in which one of the given states of a record uses room. */
  targetsOf(kind: string, ...states: readonly (JsonRecordData | undefined)[]): CapacityTarget[] {
    const targets: CapacityTarget[] = [];
    for (const path of this.byConsumerKind.get(kind)?.paths ?? []) {
      for (const data of states) {
        const key = data === undefined ? null : targetIdOf(path, data);
        if (key === null || targets.some((one) => one.key === key && one.kind === path.kind))
          continue;
        targets.push({ kind: path.kind, key, relation: path.relation });
      }
    }
    return targets;
  }

  replace(before: StoredRecord | null, after: StoredRecord | null): void {
    const consuming = this.byConsumerKind.get(((before ?? after) as StoredRecord).kind);
    if (consuming === undefined) return;
    for (const sum of consuming.sums.values()) {
      sum.add(after, 1n);
      sum.add(before, -1n);
    }
  }

  /** Returns what other records consume of a remainder, or would consume after the write of one. */
  of(
    { kind, namespace, key }: Pick<StoredRecord, 'kind' | 'namespace' | 'key'>,
    remainder: string,
    write?: ProposedWrite,
  ): ConsumedTotal {
    const total = { current: 0n, pending: 0n };
    for (const consumer of this.byTargetKind.get(kind) ?? []) {
      if (consumer.remainder !== remainder) continue;
      const own = write?.after.kind === consumer.kind ? write : undefined;
      const current = consumer.current.of(namespace, key, own);
      const pending =
        consumer.pending === consumer.current ? current : consumer.pending.of(namespace, key, own);
      total.current += current;
      total.pending += pending > current ? pending : current;
    }
    return total;
  }
}

const remainderNameOf = ({ kind, remainder }: CapacityUse): string => `${kind}.${remainder}`;

function pathsOf(current: KindDeclaration, pending: KindDeclaration): ConsumingKind['paths'] {
  const label = (paths: readonly ReferenceDeclaration[], relation: CapacityTarget['relation']) =>
    paths.map(({ kind, by }) => ({ kind, by, relation }));
  return [
    ...label(consumedAncestors(current, pending), 'ancestor'),
    ...label(usesThroughReferences(current), 'reference'),
    ...label(pending === current ? [] : usesThroughReferences(pending), 'pending'),
  ];
}
