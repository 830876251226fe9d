// Says what a write takes and releases. Every rule that relates records is expressed as a counted
// resource, so the planner can order writes without knowing the rules.
import { MetadError } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { partitionKeyOf, valueAtPath, type KindDeclaration } from '@metad/kinds';
import { consumingFields, remainderFields } from '@metad/kinds/rules';
import type { RecordData } from '../metactl/declarative/record-document.js';

/** A change of one record. Null stands for an absent record. */
export interface Write {
  readonly kind: KindDeclaration;
  readonly namespace: string;
  readonly id: string;
  readonly before: RecordData | null;
  readonly after: RecordData | null;
}

interface Amount {
  /** Identifies the resource among all namespaces. */
  readonly resource: string;
  /** The amount that the write takes. A negative amount is released. */
  readonly amount: number;
  readonly kind: string;
}

/** A demand on a remainder of the record that `kind`, `namespace` and `id` name. */
export interface CapacityDemand extends Amount {
  readonly type: 'capacity';
  readonly namespace: string;
  readonly id: string;
  readonly remainder: string;
  /** The field of the written record that causes the demand. */
  readonly field: string;
}

interface ValueDemand extends Amount {
  readonly type: 'unique' | 'uniqueInNamespace';
  readonly fields: readonly string[];
}

/**
 * A record offers `allSlots` to the records that depend on it, and each of those takes one. A
 * creation releases all slots, and a deletion takes all.
 */
interface SlotDemand extends Amount {
  readonly type: 'slot';
  readonly id: string;
}

export type Demand = CapacityDemand | ValueDemand | SlotDemand;

/** Returns the stored value of a remainder, or Infinity if only the write can tell what fits. */
export type RemainderReader = (demand: CapacityDemand) => Promise<number>;

const allSlots = 2 ** 32;

export const parentIdOf = ({ parent }: KindDeclaration, data: RecordData): string =>
  (parent?.by ?? []).map((name) => data[name]).join('/');

export function demandsOf(write: Write): Demand[] {
  // Such a record keeps everything until its cleanups have finished.
  if (write.after === null && write.kind.finalizers !== undefined) return [];
  return [...slotDemands(write), ...capacityDemands(write), ...valueDemands(write)];
}

function slotDemands({ kind, namespace, id, before, after }: Write): SlotDemand[] {
  const growth = Number(after !== null) - Number(before !== null);
  if (growth === 0) return [];
  const demands = [{ kind: kind.kind, id, amount: -growth * allSlots }];
  const { parent } = kind;
  if (parent !== undefined && (parent.required === true || after === null)) {
    demands.push({
      kind: parent.kind,
      id: parentIdOf(kind, after ?? before ?? {}),
      amount: growth,
    });
  }
  return demands.map((one) => ({
    ...one,
    type: 'slot',
    resource: JSON.stringify([namespace, one.kind, one.id]),
  }));
}

function capacityDemands({ kind, namespace, id, before, after }: Write): CapacityDemand[] {
  const growthOf = (name: string): number =>
    Number(after?.[name] ?? 0) - Number(before?.[name] ?? 0);
  const parent = { kind: kind.parent?.kind ?? '', id: parentIdOf(kind, after ?? before ?? {}) };
  const own = (after === null ? [] : remainderFields(kind)).map(
    ({ remainder, capacity: field }) => ({
      kind: kind.kind,
      id,
      remainder,
      field,
      amount: -growthOf(field),
    }),
  );
  const consumed = consumingFields(kind).map(({ remainder, name: field }) => ({
    ...parent,
    remainder,
    field,
    amount: growthOf(field),
  }));
  return [...own, ...consumed]
    .filter(({ amount }) => amount !== 0)
    .map((one) => ({
      ...one,
      type: 'capacity',
      namespace,
      resource: JSON.stringify([namespace, one.kind, one.id, one.remainder]),
    }));
}

export function valueDemands({ kind, namespace, before, after }: Omit<Write, 'id'>): ValueDemand[] {
  const demands: ValueDemand[] = [];
  for (const type of ['unique', 'uniqueInNamespace'] as const) {
    for (const fields of kind[type] ?? []) {
      const resourceOf = (data: RecordData | null): string | null => {
        if (data === null) return null;
        const values = fields.map((path) => valueAtPath(data, path) ?? null);
        const scope = type === 'unique' ? partitionKeyOf(kind, namespace, data) : null;
        return values.includes(null)
          ? null
          : JSON.stringify([namespace, kind.kind, scope, fields, values]);
      };
      const [lost, gained] = [resourceOf(before), resourceOf(after)];
      if (lost === gained) continue;
      if (lost !== null)
        demands.push({ type, kind: kind.kind, fields, resource: lost, amount: -1 });
      if (gained !== null)
        demands.push({ type, kind: kind.kind, fields, resource: gained, amount: 1 });
    }
  }
  return demands;
}

/**
 * Returns the free amount of a resource before a plan that releases `released` of it. Records outside
 * the plan are assumed to hold no value and no slot; a dry run finds those that do.
 */
export async function freeAmountOf(
  demand: Demand,
  released: number,
  readRemainder: RemainderReader,
): Promise<number> {
  if (demand.type === 'capacity') return readRemainder(demand);
  return Math.max(0, (demand.type === 'slot' ? allSlots : 1) - released);
}

function ruleOf({ type, amount }: Demand): string {
  if (type === 'slot') return amount === allSlots ? 'removed-without-dependents' : 'parent-exists';
  return type === 'capacity' ? type : 'unique';
}

export function shortageError(demand: Demand, free: number): MetadError {
  const { kind, amount } = demand;
  const error = (message: string, details = {}): MetadError =>
    new MetadError('RULE_VIOLATED', message, { rule: ruleOf(demand), ...details });
  if (demand.type === 'capacity') {
    const { id, remainder, field } = demand;
    return error(
      `the change of ${field} needs ${amount} of ${remainder}, but ${kind} ${id} would have only ${free}`,
      { field },
    );
  }
  if (demand.type !== 'slot')
    return error(`another ${kind} would have the same ${demand.fields.join(' and ')}`);
  return error(
    `${kind} ${demand.id} would ${amount === allSlots ? 'still have children' : 'not exist'}`,
  );
}

/** Returns true if the release of `released` of a demand's resource removes the cause of a rejection. */
export function releaseResolves(
  demand: Demand,
  released: number,
  { details }: MetadError,
): boolean {
  if (details['rule'] !== ruleOf(demand)) return false;
  if (demand.type === 'capacity') return details['field'] === demand.remainder;
  if (demand.type === 'slot')
    return released >= Number(details['dependents'] ?? (demand.amount === allSlots ? 1 : allSlots));
  return isJsonEqual(details['fields'], demand.fields);
}

/** Returns true for a rejection that says that another record holds a value or capacity. */
export const isShortage = (error: unknown): error is MetadError =>
  error instanceof MetadError &&
  (error.details['rule'] === 'unique' || error.details['rule'] === 'capacity');
