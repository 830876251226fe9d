// Prepares the data of records whose kind has computed or dropped fields. The server decides a put by
// what it changes, whereas a file states a result.
//
// In `edit`, a computed value that stays unchanged while its inputs change counts as omitted, and
// removing one field of a pair removes both. `mirror` reports a record as rejected if such a value is
// computed again, because the record then differs from its source.
import { MetadError } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { desiredStateOf, type KindDeclaration } from '@metad/kinds';
import {
  ComputationRejected,
  computedFieldsOf,
  convertForeignRecord,
  convertRecord,
  normalizeFieldValues,
} from '@metad/kinds/rules';
import { DocumentError, type RecordData } from './record-document.js';

/** Converts data that may predate its kind's declaration. If that fails, the write reports why. */
export function convertedData(kind: KindDeclaration, data: RecordData): RecordData {
  const converted = convertRecord(kind, data);
  return converted instanceof ComputationRejected ? data : converted;
}

export const convertedDesiredState = (kind: KindDeclaration, data: RecordData): RecordData =>
  desiredStateOf(kind, convertedData(kind, data));

export const droppedFieldsIn = ({ dropped = [] }: KindDeclaration, data: RecordData): string[] =>
  dropped.filter((name) => name in data);

/** Returns the computed fields that have the same value in `data` and `base`, although an input differs. */
function staleFieldsOf(kind: KindDeclaration, data: RecordData, base: RecordData) {
  const { all } = computedFieldsOf(kind);
  if (all.length === 0) return [];
  const given = normalizeFieldValues(kind.fields, data);
  const isSame = (name: string): boolean => isJsonEqual(given[name], base[name]);
  return all.filter(({ name, inputs }) => name in data && isSame(name) && !inputs.every(isSame));
}

/** Returns the values of the computed fields outside pairs that do not follow from their inputs. */
export function overridesIn(kind: KindDeclaration, data: RecordData): RecordData {
  const given = computedFieldsOf(kind).unpaired.filter(({ name }) => name in data);
  if (given.length === 0) return {};
  const values = normalizeFieldValues(kind.fields, data);
  const overridden = given.filter(({ name }) => {
    const { [name]: value, ...inputs } = values;
    return !isJsonEqual(value, convertedData(kind, inputs)[name]);
  });
  return Object.fromEntries(overridden.map(({ name }) => [name, values[name]]));
}

/**
 * Returns an error if `data` gives the two fields of a pair contradictory values. A put would not
 * always report this, and might replace one of the values.
 */
export function findDisagreement(kind: KindDeclaration, data: RecordData): MetadError | null {
  const { pairs } = computedFieldsOf(kind);
  if (!pairs.some(({ older, newer }) => older.name in data && newer.name in data)) return null;
  const given = normalizeFieldValues(kind.fields, data);
  // If the data cannot be converted at all, the server reports the reason.
  if (convertRecord(kind, given) instanceof ComputationRejected) return null;
  const converted = convertForeignRecord(kind, given);
  if (!(converted instanceof ComputationRejected)) return null;
  const { code, rule, message, details } = converted.rejection;
  return new MetadError(code, message, { ...details, rule });
}

/** Adds the older field of each pair of which `data` has only the newer one. Returns null if there is none. */
export function withPartners(kind: KindDeclaration, data: RecordData): RecordData | null {
  const converted = convertedData(kind, data);
  const added = computedFieldsOf(kind).pairs.flatMap(({ older: { name }, newer }) =>
    newer.name in data && !(name in data) && name in converted
      ? [[name, converted[name]] as const]
      : [],
  );
  return added.length === 0 ? null : { ...data, ...Object.fromEntries(added) };
}

/** Removes from a changed copy of `base` the fields that must be computed again. */
export function withoutStaleFields(
  kind: KindDeclaration,
  data: RecordData,
  base: RecordData,
): RecordData {
  const stale = staleFieldsOf(kind, data, base).map(({ name }) => name);
  return Object.fromEntries(Object.entries(data).filter(([name]) => !stale.includes(name)));
}

/**
 * Returns the data of the put that writes `desired`. A computed value that equals the stored one is
 * left to the server, which computes the field again if an input changes.
 */
export function putToReach(
  kind: KindDeclaration,
  stored: RecordData | null,
  desired: RecordData,
): RecordData {
  if (stored === null) return desired;
  const base = convertedData(kind, stored);
  const data = { ...desired };
  for (const { name, partner } of staleFieldsOf(kind, desired, base)) {
    if (partner === null) delete data[name];
    // The server could take the omitted partner of an unchanged field for a removal.
    else if (!(partner.name in desired)) data[partner.name] = base[partner.name];
  }
  return data;
}

/** Throws `DocumentError` if the result of a write lacks a value that the document gives. */
export function requireGivenValues(
  kind: KindDeclaration,
  given: RecordData,
  result: RecordData,
): void {
  const [dropped] = droppedFieldsIn(kind, given);
  if (dropped !== undefined) {
    throw new DocumentError(`data.${dropped}`, `has been dropped from the kind ${kind.kind}`);
  }
  for (const { name, partner } of computedFieldsOf(kind).all) {
    if (partner === null || !(name in given)) continue;
    const [wanted, written] = [given, result].map(
      (data) => normalizeFieldValues(kind.fields, data)[name],
    );
    if (isJsonEqual(wanted, written)) continue;
    throw new DocumentError(
      `data.${name}`,
      `disagrees with ${partner.name}; give only one of them`,
    );
  }
}
