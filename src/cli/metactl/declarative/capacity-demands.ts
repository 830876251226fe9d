// Each write of `apply` and `undo` must fit by itself, so the writes that release capacity must
// precede those that take it.
import { recordKeyOf, type KindDeclaration } from '@metad/kinds';
import { consumingFields, remainderFields } from '@metad/kinds/rules';
import type { RecordData } from './record-document.js';

/** The amount by which a write lowers a remainder. A negative amount releases capacity. */
export interface CapacityDemand {
  /** The kind and the id of the record that has the remainder. */
  readonly kind: string;
  readonly id: string;
  readonly remainder: string;
  /** The field of the written record that causes the demand. */
  readonly field: string;
  readonly amount: number;
}

export const parentIdOf = ({ parent }: KindDeclaration, data: RecordData): string =>
  (parent?.by ?? []).map((name) => data[name]).join('/');

/** Returns the demands of a write on the record's own remainders and on those of its parent. */
export function capacityDemands(
  kind: KindDeclaration,
  before: RecordData | undefined,
  after: RecordData,
): CapacityDemand[] {
  const growthOf = (name: string): number => Number(after[name] ?? 0) - Number(before?.[name] ?? 0);
  const own = { kind: kind.kind, id: recordKeyOf(kind, after) };
  const parent = { kind: kind.parent?.kind ?? '', id: parentIdOf(kind, after) };
  const demands = [
    ...remainderFields(kind).map(({ remainder, capacity: field }) => ({
      ...own,
      remainder,
      field,
      amount: -growthOf(field),
    })),
    ...consumingFields(kind).map(({ remainder, name: field }) => ({
      ...parent,
      remainder,
      field,
      amount: growthOf(field),
    })),
  ];
  return demands.filter(({ amount }) => amount !== 0);
}

/**
 * The phases of writing, in order. Writes that exchange one resource for another may need spare
 * capacity for a moment, so they precede the writes that only take.
 */
export const CAPACITY_PHASES = { releases: 0, exchanges: 1, takes: 2 } as const;

export function capacityPhaseOf(demands: readonly CapacityDemand[]): number {
  if (demands.every(({ amount }) => amount < 0)) return CAPACITY_PHASES.releases;
  return CAPACITY_PHASES[demands.some(({ amount }) => amount < 0) ? 'exchanges' : 'takes'];
}
