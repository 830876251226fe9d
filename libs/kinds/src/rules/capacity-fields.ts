import { isJsonEqual, type JsonRecordData } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import type { KindDeclaration } from '../index.js';

/** Lists a kind's remainders, each with the name of the field that holds its capacity. */
export const remainderFields = memoizeByObject(({ fields }: Pick<KindDeclaration, 'fields'>) =>
  Object.entries(fields).flatMap(([remainder, field]) =>
    field.type === 'integer' && field.remainderOf !== undefined
      ? [{ remainder, capacity: field.remainderOf }]
      : [],
  ),
);

/** Lists a kind's consuming fields, each with the name of the parent's remainder. */
export const consumingFields = memoizeByObject(({ fields }: Pick<KindDeclaration, 'fields'>) =>
  Object.entries(fields).flatMap(([name, field]) =>
    field.type === 'integer' && field.consumes !== undefined
      ? [{ name, remainder: field.consumes }]
      : [],
  ),
);

/**
 * Returns the value of a capacity or a consuming field. An absent field counts as its default, or
 * else as 0. A default of the `pending` declaration applies only if the current one has none,
 * because records store a default before it is replaced.
 */
export function amountIn(
  data: JsonRecordData,
  name: string,
  current: KindDeclaration,
  pending = current,
): bigint {
  const amount = data[name] ?? current.fields[name]?.default ?? pending.fields[name]?.default;
  return Number.isSafeInteger(amount) ? BigInt(amount as number) : 0n;
}

/** Returns everything in a declaration that determines remainders, its own or its parent's. */
function capacityOf(kind: KindDeclaration): object {
  const defaultOf = (name: string): unknown => kind.fields[name]?.default ?? 0;
  return Object.fromEntries([
    ...remainderFields(kind).map(
      ({ remainder, capacity }) => [remainder, [capacity, defaultOf(capacity)]] as const,
    ),
    ...consumingFields(kind).map(
      ({ name, remainder }) => [name, [remainder, defaultOf(name)]] as const,
    ),
  ]);
}

/** Returns true if `after` may give records of the kind, or their parents, other remainders. */
export const changesCapacity = (before: KindDeclaration, after: KindDeclaration): boolean =>
  !isJsonEqual(capacityOf(before), capacityOf(after));

/** Returns the names of the kinds whose remainders depend on a declaration. */
export const capacityKindNames = (kind: KindDeclaration): string[] => [
  ...(remainderFields(kind).length > 0 ? [kind.kind] : []),
  ...(kind.parent && consumingFields(kind).length > 0 ? [kind.parent.kind] : []),
];
