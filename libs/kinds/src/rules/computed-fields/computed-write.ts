// Decides the computed fields of a put or patch. docs/guides/kinds.md and changing-kinds.md describe them.
//
// A renamed field is stored under both names, each computed from the other. Filters, watches, SQL
// and released clients thus work with either name, and nothing is converted on read.
import { LEVEL_OF } from '@metad/contract';
import { isJsonEqual, rejection, type JsonRecordData } from '@metad/eventsourcing';
import { desiredStateOf, type KindDeclaration } from '../../index.js';
import type { WorkBudget } from '../expressions/work-budget.js';
import {
  catchRejection,
  ComputationRejected,
  computedFieldsOf,
  rejectField,
  requireAgreement,
  type ComputedField,
  type ComputedPair,
} from './computed-field.js';
import { completePair, setField, type MutableData } from './convert-record.js';

export interface ComputedWrite {
  /** The record as it is stored, or an empty object. */
  readonly stored: JsonRecordData;
  /** The stored record, converted and with its defaults. */
  readonly before: JsonRecordData;
  /** The data of a put, or the result of merging a patch into `before`, in stored form. */
  readonly given: JsonRecordData;
  readonly isPatch: boolean;
  readonly knownFields: readonly string[] | undefined;
  /** True if a precondition proves that the writer has read the record's current values. */
  readonly isCurrent: boolean;
  readonly budget: WorkBudget;
  readonly level: number;
}

/** Returns the data that a write stores. */
export const resolveComputedWrite = (
  kind: KindDeclaration,
  write: ComputedWrite,
): JsonRecordData | ComputationRejected =>
  catchRejection(() => {
    const data: MutableData = { ...write.given };
    for (const name of kind.dropped ?? []) {
      if (name in data) requireCarriedAlong(kind, name, write);
      delete data[name];
    }
    const { pairs, unpaired } = computedFieldsOf(kind);
    for (const pair of pairs) resolvePair(pair, data, write);
    for (const field of unpaired) resolveUnpaired(field, data, write);
    return data;
  });

/** Returns true if a write gives a field another value than the record has. */
const sets = ({ given, before }: ComputedWrite, { name }: ComputedField): boolean =>
  name in given && !isJsonEqual(given[name], before[name]);

/** Returns true if a write lacks a field whose stored value is not the field's default. */
const lacks = ({ given, before }: ComputedWrite, { name, fallback }: ComputedField): boolean =>
  !(name in given) && name in before && !isJsonEqual(before[name], fallback);

/**
 * Until its rewrite, a record shows a dropped field, which a reader then puts back with all the
 * others. Any other value of a dropped field comes from a writer that still depends on that field.
 */
function requireCarriedAlong(
  kind: KindDeclaration,
  field: string,
  { stored, given }: ComputedWrite,
): void {
  const isWhole = Object.keys(desiredStateOf(kind, stored)).every((name) => name in given);
  if (isWhole && isJsonEqual(given[field], stored[field])) return;
  const message = `the field ${field} has been dropped from the kind ${kind.kind}, so it cannot be written`;
  throw new ComputationRejected(rejection('RULE_VIOLATED', 'dropped-field', message, { field }));
}

/**
 * A write may carry the stored value, as a client does that reads a record and puts it back. The stored
 * value stays until an input changes, because an earlier level or `SetRecord` may have overridden it.
 */
function resolveUnpaired(field: ComputedField, data: MutableData, write: ComputedWrite): void {
  const { name, inputs } = field;
  const { stored, before, given, isPatch, budget, level } = write;
  if (sets(write, field)) {
    if (level < LEVEL_OF.enforcedComputations) return;
    if (!isJsonEqual(given[name], stored[name])) {
      if (isJsonEqual(given[name], field.compute(data, budget))) return;
      throw rejectField(
        name,
        `${name} is computed, and the given value is neither the stored nor the computed one; leave the field out`,
      );
    }
  }
  const isKept =
    name in before &&
    (!isPatch || name in data) &&
    inputs.every((input) => isJsonEqual(data[input], before[input]));
  setField(data, name, isKept ? before[name] : field.compute(data, budget));
}

function resolvePair(pair: ComputedPair, data: MutableData, write: ComputedWrite): void {
  const fields = [pair.older, pair.newer];
  const set = fields.filter((field) => sets(write, field));
  const removed = fields.filter((field) => removes(pair, field, write));
  if (set.length === 0) {
    for (const { name } of fields)
      setField(data, name, removed.length > 0 ? undefined : write.before[name]);
  } else if (set.length + removed.length === 2) {
    for (const { name, fallback } of removed) setField(data, name, fallback);
    requireAgreement(pair, data, write.budget);
  } else if (set[0] === pair.older) {
    delete data[pair.newer.name];
  } else {
    requireDeliberate(pair, write);
    delete data[pair.older.name];
  }
  completePair(pair, data, write.budget, write.level);
  // The partner's default can give a removed field another value. The writer must then give a value.
  for (const { name, fallback } of removed) {
    if (isJsonEqual(data[name], fallback)) continue;
    throw rejectField(name, `${name} cannot be removed, because its partner gives it a value`);
  }
}

/**
 * Returns true if a write removes the value of one field of a pair. A put removes only a field that
 * its writer knows, and a put without `knownFields` is taken to know the older field.
 */
function removes(pair: ComputedPair, field: ComputedField, write: ComputedWrite): boolean {
  if (!lacks(write, field)) return false;
  if (write.isPatch) return true;
  if (!(write.knownFields?.includes(field.name) ?? field === pair.older)) return false;
  const partner = field.partner as ComputedField;
  if (!(partner.name in write.given)) return true;
  if (sets(write, partner) || !field.isClearable) return false;
  throw rejectField(
    field.name,
    `the put omits ${field.name} but leaves ${partner.name} unchanged; omit both to remove them, ` +
      `or send knownFields without ${field.name} to keep both`,
  );
}

/**
 * An older application carries the newer field along from an earlier read. If the record has changed
 * since, that stale value would look like a change, and override the field that the writer means. A put
 * with `knownFields`, or one that expects the record's version or generation, is free of that doubt.
 */
function requireDeliberate({ older, newer }: ComputedPair, write: ComputedWrite): void {
  const { given, isPatch, isCurrent, knownFields, budget } = write;
  if (isPatch || isCurrent || knownFields !== undefined) return;
  if (!(older.name in given) || older.follows(given, budget.renewed())) return;
  throw rejectField(
    newer.name,
    `${older.name} and ${newer.name} disagree, and ${newer.name} may be stale; ` +
      "give only one of them, or expect the record's version",
  );
}
