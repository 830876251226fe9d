import { LEVEL_OF } from '@metad/contract';
import { isJsonEqual, type JsonRecordData } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import type { KindDeclaration } from '../../declaration.js';
import { WorkBudget } from '../expressions/work-budget.js';
import { withDefaults } from '../field-values.js';
import {
  catchRejection,
  ComputationRejected,
  computedFieldsOf,
  requireAgreement,
  type ComputedField,
  type ComputedPair,
} from './computed-field.js';
import { recomputedFieldsOf } from './recomputed-fields.js';

export type MutableData = Record<string, unknown>;

const optionsOf = memoizeByObject((kind: KindDeclaration) => ({
  computed: Object.keys(kind.fields).filter((name) => kind.fields[name]?.from !== undefined),
  recomputed: recomputedFieldsOf(kind),
  dropped: kind.dropped ?? [],
}));

/** Returns true if a kind has computed or dropped fields. */
export const convertsRecords = (kind: KindDeclaration): boolean =>
  kind.dropped !== undefined || optionsOf(kind).computed.length > 0;

/**
 * Converts the data of a record that may predate its kind's declaration: computes the missing fields
 * and those whose computation a pending change alters, and removes the dropped ones. Returns `data`
 * itself if nothing changes. Without a feature level, the newest rules apply.
 */
export function convertRecord(
  kind: KindDeclaration,
  data: JsonRecordData,
  budget?: WorkBudget,
  level = Infinity,
): JsonRecordData | ComputationRejected {
  const { computed, recomputed, dropped } = optionsOf(kind);
  const hasDropped = dropped.some((name) => name in data);
  if (!hasDropped && recomputed.length === 0 && computed.every((name) => name in data)) return data;
  return catchRejection(() => {
    const converted: MutableData = { ...withDefaults(kind.fields, data) };
    for (const name of dropped) delete converted[name];
    const { pairs, unpaired } = computedFieldsOf(kind);
    const work = budget ?? WorkBudget.atLevel(level);
    for (const pair of pairs) completePair(pair, converted, work, level);
    for (const field of unpaired) {
      const { name } = field;
      if (name in converted && !recomputed.includes(name)) continue;
      const value = field.compute(converted, work);
      if (!isJsonEqual(value, converted[name])) setField(converted, name, value);
    }
    return hasDropped || computed.some((name) => converted[name] !== data[name]) ? converted : data;
  });
}

/** Like `convertRecord`, for data that no write under this declaration produced: pairs must agree. */
export function convertForeignRecord(
  kind: KindDeclaration,
  data: JsonRecordData,
  given?: WorkBudget,
  level = Infinity,
): JsonRecordData | ComputationRejected {
  const budget = given ?? WorkBudget.atLevel(level);
  const converted = convertRecord(kind, data, budget, level);
  if (converted instanceof ComputationRejected) return converted;
  return catchRejection(() => {
    for (const pair of computedFieldsOf(kind).pairs) {
      if (pair.older.name in data && pair.newer.name in data)
        requireAgreement(pair, withDefaults(kind.fields, converted), budget);
    }
    return converted;
  });
}

/** Computes the missing fields of a pair. If both are missing, the older field's default leads. */
export function completePair(
  { older, newer }: ComputedPair,
  data: MutableData,
  budget: WorkBudget,
  level: number,
): void {
  const complete = (field: ComputedField): void => {
    if (field.name in data) return;
    const value = catchRejection(() => field.compute(data, budget));
    if (!(value instanceof ComputationRejected)) setField(data, field.name, value);
    else if (level < LEVEL_OF.absentPartners || !mayStayAbsent(field, data, value)) throw value;
  };
  complete(older);
  if (newer.name in data) return;
  complete(newer);
  complete(older);
}

/**
 * If an optional field is absent, its partner gets its default, such as an empty list. If the
 * partner has that default, the field may therefore stay absent, even though its expression, such
 * as `self.zones[0]`, fails.
 */
const mayStayAbsent = (
  { declaration, partner }: ComputedField,
  data: JsonRecordData,
  { rejection }: ComputationRejected,
): boolean =>
  rejection.code !== 'TOO_LARGE' &&
  declaration.optional === true &&
  partner !== null &&
  isJsonEqual(data[partner.name], partner.fallback);

export function setField(data: MutableData, name: string, value: unknown): void {
  if (value === undefined) delete data[name];
  else data[name] = value;
}
