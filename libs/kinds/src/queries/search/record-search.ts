import {
  formatNameSuggestion,
  invalidFieldError,
  collectFieldErrors,
  type MetadError,
} from '@metad/contract';
import { isObject, memoizeByObject, findClosestName } from '@metad/foundation';
import {
  fieldPaths,
  filterNameOf,
  isSelectorParameter,
  keyFieldsOf,
  partitionKeyOf,
  selectorFieldOf,
  type KindDeclaration,
} from '../../index.js';
import { filterParamSchema, keyParamSchema, selectorSchema } from './filter-schemas.js';

type Data = Readonly<Record<string, unknown>>;

/** Returns a map from filter name to field path for every field of a kind. */
const fieldsOf = memoizeByObject((kind: KindDeclaration): ReadonlyMap<string, string> => {
  const { key, owner, ttl } = kind;
  const named = [...key, ...fieldPaths(kind).map(([path]) => path), ...(owner ? ['owner'] : [])];
  return new Map(
    [...named, ...(ttl ? ['ttlMs'] : [])].map((one) => [filterNameOf(kind, one), one]),
  );
});

/** A kind whose records can match a filter, and the field values that the filter requires. */
export interface KindWithRequiredFieldValues {
  readonly kind: KindDeclaration;
  readonly data: Data;
}

/**
 * Returns the kinds whose records can match a filter. In the filter, `kind` and `id` refer to the
 * record and all other names to its fields. Throws INVALID_ARGUMENT if no kind can match. `path` is
 * the filter's location in the request, for error messages.
 */
export function requireMatchingKinds(
  filter: Data,
  path: string,
  kinds: readonly KindDeclaration[],
): readonly KindWithRequiredFieldValues[] {
  const found = search(filter, path, kinds);
  if (typeof found === 'function') throw found();
  return found;
}

/** Returns the error that `requireMatchingKinds` would throw, or null. */
export function findFilterError(
  filter: Data,
  path: string,
  kinds: readonly KindDeclaration[],
): MetadError | null {
  const found = search(filter, path, kinds);
  return typeof found === 'function' ? found() : null;
}

/** Returns the kinds whose records can match a filter, or an empty list if there are none. */
export function findMatchingKinds(
  filter: Data,
  kinds: readonly KindDeclaration[],
): readonly KindWithRequiredFieldValues[] {
  const found = search(filter, '', kinds);
  return typeof found === 'function' ? [] : found;
}

/**
 * Returns the partition keys of the records that can match a filter, so that only their partitions
 * need to be read. Returns null if matching records may be in any partition.
 */
export function partitionKeysMatchingFilter(
  kinds: readonly KindWithRequiredFieldValues[],
  namespace: string | null,
): readonly string[] | null {
  const keys = kinds.map(({ kind, data }) => partitionKeyOf(kind, namespace, data));
  return keys.every((key) => key !== null) ? keys : null;
}

/**
 * Returns the record kinds that can match a filter. If no kind can match, returns a function that
 * creates an error explaining why.
 */
function search(
  { kind: wanted, ...filter }: Data,
  path: string,
  kinds: readonly KindDeclaration[],
): readonly KindWithRequiredFieldValues[] | (() => MetadError) {
  const named = wanted === undefined ? kinds : kinds.filter(({ kind }) => kind === wanted);
  if (named.length === 0) return () => unknownKind(wanted, path, kinds);
  let found = named.map((kind): KindWithRequiredFieldValues => ({ kind, data: {} }));
  for (const [name, value] of Object.entries(filter)) {
    const before = found;
    const having = before.filter(
      ({ kind }) => name === 'id' || isSelectorParameter(kind, name) || fieldsOf(kind).has(name),
    );
    if (having.length === 0) {
      return () =>
        unknownField(before, name, path, wanted === undefined && before.length === kinds.length);
    }
    const narrowed = having.map((one) => narrow(one, name, value));
    found = narrowed.filter((one) => typeof one !== 'string');
    if (found.length === 0) {
      const reasons = new Set(narrowed.filter((one) => typeof one === 'string'));
      return () => invalidFieldError(`${path}.${name}`, [...reasons].join(' or '));
    }
  }
  return found;
}

function unknownKind(name: unknown, path: string, kinds: readonly KindDeclaration[]): MetadError {
  const known = kinds.map(({ kind }) => kind);
  const hint = typeof name === 'string' ? formatNameSuggestion(findClosestName(name, known)) : '';
  return invalidFieldError(`${path}.kind`, `must be one of ${known.join(', ')}${hint}`);
}

/** Type of the value that a filter gives for a key field. An integer may be given as a string. */
type Numbered = string | number;

/**
 * Adds one filter condition to the conditions collected for a kind. Returns the combined
 * conditions, or an error message if no record of the kind could satisfy them.
 */
function narrow(
  { kind, data }: KindWithRequiredFieldValues,
  name: string,
  value: unknown,
): KindWithRequiredFieldValues | string {
  if (isSelectorParameter(kind, name)) {
    const [error] = collectFieldErrors(selectorSchema, value, '');
    if (error !== undefined) return error.reason;
    if (selectorFieldOf(kind) !== null) return { kind, data };
    return `needs a labels field, which ${kind.kind} does not have`;
  }
  const said = name === 'id' ? keyOf(kind, value) : { [name]: value };
  if (said === null) return `must have the form ${kind.key.join('/')}`;
  for (const [field, one] of Object.entries(said)) {
    const schema =
      name === 'id'
        ? keyParamSchema(kind, field)
        : filterParamSchema(kind, fieldsOf(kind).get(field) ?? field);
    const [error] = collectFieldErrors(schema, one, '');
    if (error !== undefined) return error.reason;
    // A comparison does not fix the field's value, so it cannot narrow the partitions.
    if (isObject(one)) return { kind, data };
    const before = data[field];
    if (before !== undefined && `${before as Numbered}` !== `${one as Numbered}`)
      return `contradicts ${name === 'id' ? field : 'the id'}`;
  }
  return { kind, data: { ...data, ...said } };
}

const keyOf = (kind: KindDeclaration, value: unknown): Data | null =>
  typeof value === 'string' ? keyFieldsOf(kind, value) : null;

function unknownField(
  kinds: readonly KindWithRequiredFieldValues[],
  name: string,
  path: string,
  areAll: boolean,
): MetadError {
  const known = kinds.flatMap(({ kind }) => [...fieldsOf(kind).keys()]);
  const whose = areAll ? 'any kind' : kinds.map(({ kind }) => kind.kind).join(' or ');
  const reason = `is not a field of ${whose}${formatNameSuggestion(findClosestName(name, known))}`;
  return invalidFieldError(`${path}.${name}`, reason);
}
