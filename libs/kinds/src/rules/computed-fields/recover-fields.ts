// Computes the fields that a past version lacks with the expressions that its kind once had.
//
// A version does not say under which declaration it was written, so its fields must prove that it
// is older than the computed field. If that field is not optional, its absence is the proof. An
// optional field may instead have been omitted after the computation ended. It is therefore
// computed only if the version has an input that was removed when the computation ended.
import { LEVEL_OF } from '@metad/contract';
import type { JsonRecordData } from '@metad/eventsourcing';
import type { KindDeclaration } from '../../declaration.js';
import { WorkBudget } from '../expressions/work-budget.js';
import { withDefaults } from '../field-values.js';
import {
  catchRejection,
  ComputationRejected,
  computedFieldsOf,
  type ComputedField,
} from './computed-field.js';
import { completePair, type MutableData } from './convert-record.js';
import { fieldHistoryOf } from './field-history.js';

export interface RecoveredFields {
  readonly values: JsonRecordData;
  /** The fields that had, or may have had, a value which cannot be recovered. */
  readonly lost: readonly string[];
}

interface Result {
  /** True if the expression, or that of an input, failed on the version's values. */
  readonly hasFailed: boolean;
  /** True if the version is certainly older than the end of the computation. */
  readonly isOlder: boolean;
  /** The fields of the version from which the value derives, without the key. */
  readonly sources: readonly string[];
}

const NOTHING: RecoveredFields = { values: {}, lost: [] };

export function recoverFields(kind: KindDeclaration, stored: JsonRecordData): RecoveredFields {
  const has = (name: string): boolean => Object.hasOwn(stored, name);
  const isGone = (name: string): boolean => !Object.hasOwn(kind.fields, name);
  const { changes, targets } = fieldHistoryOf(kind);
  if (targets.every(has)) return NOTHING;

  const data: MutableData = { ...stored };
  const results = new Map<string, Result>();
  for (const { removed, declaration, computed } of changes) {
    const budget = new WorkBudget();
    for (const field of computed) {
      if (has(field.name) || results.has(field.name)) continue;
      const inputs = field.inputs.filter((name) => !kind.key.includes(name));
      const earlier = inputs.flatMap((name) => results.get(name) ?? []);
      const sources = [...inputs.filter(has), ...earlier.flatMap((one) => one.sources)];
      const isBlocked = earlier.some((one) => one.hasFailed);
      const value = isBlocked ? undefined : compute(declaration, field, data, budget);
      const hasFailed = isBlocked || value instanceof ComputationRejected;
      // If the version has none of the inputs, a failure only means that it is older than they are.
      if (hasFailed ? sources.length === 0 : value === undefined) continue;
      if (!hasFailed) data[field.name] = value;
      const isOlder =
        inputs.some((name) => has(name) && removed.includes(name) && isGone(name)) ||
        earlier.some((one) => one.isOlder);
      results.set(field.name, { hasFailed, isOlder, sources });
    }
    // A later field of the same name has its own conversion.
    for (const name of removed) if (results.delete(name)) delete data[name];
  }

  const values: MutableData = {};
  const lost: string[] = [];
  for (const name of targets) {
    const result = results.get(name);
    if (result === undefined) continue;
    const applies = result.isOlder || kind.fields[name]?.optional !== true;
    if (applies && !result.hasFailed) values[name] = data[name];
    else if (applies || result.sources.some(isGone)) lost.push(name);
  }
  return { values, lost };
}

/** Returns the fields from which `recoverFields` can derive a field, including key fields. */
export function sourcesOf(kind: KindDeclaration, name: string): string[] {
  const sources = new Set<string>();
  const needed = new Set([name]);
  for (const { removed, computed } of fieldHistoryOf(kind).changes.toReversed()) {
    for (const one of removed) needed.delete(one);
    const inputs = computed.flatMap((field) => (needed.has(field.name) ? field.inputs : []));
    for (const input of inputs) {
      sources.add(input);
      needed.add(input);
    }
  }
  sources.delete(name);
  return [...sources];
}

/** Returns the value that a rewrite under `kind` gives a missing field, unless that is its own default. */
function compute(
  kind: KindDeclaration,
  field: ComputedField,
  data: JsonRecordData,
  budget: WorkBudget,
): unknown {
  const completed: MutableData = { ...withDefaults(kind.fields, data) };
  const pair = computedFieldsOf(kind).pairs.find(({ older, newer }) =>
    [older, newer].includes(field),
  );
  return catchRejection(() => {
    if (pair === undefined) return field.compute(completed, budget);
    const { older, newer } = pair;
    const hasInput =
      field === older ? newer.name in data : older.name in data || older.fallback !== undefined;
    if (hasInput) completePair(pair, completed, budget, LEVEL_OF.fieldHistory);
    return completed[field.name];
  });
}
