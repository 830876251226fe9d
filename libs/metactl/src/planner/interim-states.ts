// Proposes the states in which a record releases what the other records of a cycle need. A state must
// pass the checks of its kind like any other. Only a dry run can tell whether a record outside the plan
// has its spare value, or has filled its spare target.
import { fieldPaths, isOptionalField, valueAtPath, type FieldDeclaration } from '@metad/kinds';
import {
  checkInvariants,
  checkTransitions,
  fieldSchema,
  pathsOfConstraint,
} from '@metad/kinds/rules';
import { parseJson } from '@metad/foundation';
import { convertedData, withoutStaleFields } from '../declarative/computed-data.js';
import type { RecordData } from '../declarative/record-document.js';
import { withValueAt } from '../import/record-commands.js';
import type { Demand, Write } from './demands.js';

/** Number of variants of each form of spare value, beyond those that the cycle may use up. */
const spareVariantsMax = 26;

interface KnownStates {
  /** A spare value occurs in none of these states. */
  readonly used: readonly RecordData[];
  /** The values of these states are tried before any invented one. */
  readonly detours: readonly RecordData[];
}

/**
 * Yields the stored data with only the given releases, beginning with the states that release most.
 * `fits` rejects a state that takes what is not free.
 */
export function* interimStatesOf(
  { kind, before, after, isOverwrite }: Write,
  releases: readonly Demand[],
  states: KnownStates,
  fits: (interim: RecordData) => boolean,
): Generator<RecordData> {
  if (before === null || after === null) return;
  // Serializing removes the fields that have become undefined.
  const complete = (data: RecordData): RecordData =>
    convertedData(
      kind,
      withoutStaleFields(kind, parseJson(JSON.stringify(data)) as RecordData, before),
    );
  const passesChecks = (data: RecordData): boolean =>
    checkInvariants(kind, data) === null &&
    (isOverwrite ??
      (checkTransitions(kind, before, data) ?? checkTransitions(kind, data, after)) === null);
  // A write may lack the status that a check reads. Only a dry run can then evaluate the checks.
  const canCheck = passesChecks(after);
  const isValid = (data: RecordData): boolean => (!canCheck || passesChecks(data)) && fits(data);

  function* withSpareValues(data: RecordData, rest: readonly Demand[]): Generator<RecordData> {
    const [release, ...later] = rest;
    if (release === undefined) {
      if (data !== before && isValid(complete(data))) yield complete(data);
      return;
    }
    const fields = fieldPaths(kind).filter(([path]) => fieldsToSpare(release).includes(path));
    const isChangedIn = (state: RecordData | null, path: string): boolean =>
      valueAtPath(before, path) !== valueAtPath(state, path);
    const isReleased = fields.some(([path]) => isChangedIn(data, path));
    for (const [path, field] of isReleased ? [] : fields) {
      if (!isChangedIn(after, path)) continue;
      for (const value of spareValuesOf(field, path, data, states)) {
        const next = withValueAt(data, path.split('.'), value);
        // A check may require several fields to be absent together.
        if (value === undefined || isValid(complete(next))) yield* withSpareValues(next, later);
      }
    }
    yield* withSpareValues(data, later);
  }

  const amounts = releases.flatMap((release) =>
    release.type === 'capacity' && release.field && !release.movedBy
      ? [[release.field, after[release.field]] as const]
      : [],
  );
  if (amounts.length > 0)
    yield* withSpareValues({ ...before, ...Object.fromEntries(amounts) }, releases);
  yield* withSpareValues(before, releases);
}

/** Returns the fields that need a temporary value for a record to release a unique value or its room. */
function fieldsToSpare(release: Demand): readonly string[] {
  if (release.type === 'capacity') return release.movedBy ?? [];
  return release.type === 'unique' ? pathsOfConstraint(release) : [];
}

/** Yields valid values for the field at `path`, beginning with those that are most likely to be free. */
function* spareValuesOf(
  field: FieldDeclaration,
  path: string,
  data: RecordData,
  states: KnownStates,
): Generator<unknown> {
  if (isOptionalField(field) && !('default' in field) && !('moves' in field)) yield undefined;
  const schema = fieldSchema(field, 'schema');
  const valueIn = (state: RecordData): unknown => valueAtPath(state, path);
  const used = new Set(states.used.map(valueIn));
  const past = states.detours.flatMap((state) => valueIn(state) ?? []);
  const variants = Array.from({ length: used.size + spareVariantsMax }, (_, n) => n);
  for (const candidate of new Set([...past, ...candidatesOf(field, valueIn(data), variants)])) {
    if (!used.has(candidate) && schema.safeParse(candidate).success) yield candidate;
  }
}

function candidatesOf(
  field: FieldDeclaration,
  value: unknown,
  variants: readonly number[],
): readonly unknown[] {
  if (field.type === 'enum') return field.values.toReversed();
  if (field.type === 'time') return variants.map((n) => new Date(n).toISOString());
  if (typeof value === 'number') {
    const max = Number('max' in field ? field.max : 2 ** 31 - 1);
    // The neighbours of a valid value are likely to pass a check that limits the range.
    const neighbours = variants.flatMap((n) => [value + n + 1, value - n - 1]);
    return [...variants.map((n) => max - n), ...neighbours];
  }
  if (typeof value !== 'string') return [];
  // More digits, or a single other character, suit most patterns and length limits.
  return variants.flatMap((n) => [
    `${value}swap${n}`,
    `swap${n}${value}`,
    `${value}9999${n}`,
    value.replace(/\d/, String(9 - (n % 10))),
    value.replace(/\d(?=\D*$)/, String(9 - (n % 10))),
    value.replace(/[a-z]/, (35 - (n % 26)).toString(36)),
  ]);
}
