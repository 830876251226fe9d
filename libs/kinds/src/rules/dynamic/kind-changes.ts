import type { FieldError } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { isObject } from '@metad/foundation';
import {
  fieldDefaultValue,
  GENERATION_FIELDS,
  isOptionalField,
  itemDeclaration,
  type FieldDeclaration,
  type KindDeclaration,
  type ListField,
  type TextField,
} from '../../index.js';
import { textBytesMax } from '../fields.js';
import { consumingFields, remainderFields } from '../capacity-fields.js';
import type { DeclaredFields } from './read-fields.js';
import { changesUniqueInNamespace } from '../unique-in-namespace.js';

/** One field in two declarations of a kind. Only one of the declarations may lack the field. */
interface FieldPair {
  /** The path for error messages, such as `fields.rules.of.fields.host`. */
  readonly path: string;
  readonly was: FieldDeclaration | undefined;
  readonly is: FieldDeclaration | undefined;
  /** True if the field is nested in a list or a map. */
  readonly isRepeated: boolean;
}

/** Pairs the fields of two declarations by name, and descends into fields that keep their type. */
function* pairFields(
  before: DeclaredFields,
  after: DeclaredFields,
  prefix = 'fields',
  isRepeated = false,
): Generator<FieldPair> {
  for (const name of new Set([...Object.keys(after), ...Object.keys(before)])) {
    const [path, was, is] = [`${prefix}.${name}`, before[name], after[name]];
    yield { path, was, is, isRepeated };
    if (was === undefined || is === undefined || storedTypeOf(was) !== storedTypeOf(is)) continue;
    if (is.type === 'object') {
      yield* pairFields((was as typeof is).fields, is.fields, `${path}.fields`, isRepeated);
    } else if (is.type === 'list' || is.type === 'map') {
      yield* pairFields(
        { of: itemDeclaration(was as typeof is) },
        { of: itemDeclaration(is) },
        path,
        true,
      );
    }
  }
}

const someField = (
  before: KindDeclaration,
  after: KindDeclaration,
  test: (pair: FieldPair) => boolean,
): boolean => [...pairFields(before.fields, after.fields)].some(test);

/**
 * Compares two declarations of a kind and returns an error for each forbidden change. The key, the
 * parent, the partitioning and the stored type of an existing field can never change, and history
 * cannot be switched on again.
 */
export function immutablePropertyErrors(
  before: KindDeclaration,
  after: KindDeclaration,
): FieldError[] {
  const faults: FieldError[] = [];
  const lasts = (field: string, was: unknown, is: unknown): void => {
    if (isJsonEqual(was ?? null, is ?? null)) return;
    const reason = `cannot be changed from ${JSON.stringify(was ?? null)}; create a kind with another name`;
    faults.push({ field, reason });
  };
  lasts('key', before.key, after.key);
  lasts('key', before.numbered, after.numbered);
  lasts('parent', placeOf(before), placeOf(after));
  if (faults.length === 0 && before.partitionKey !== after.partitionKey) {
    faults.push({
      field: 'together',
      reason: 'cannot be changed, because it determines the partition of each record',
    });
  }
  faults.push(...managedNameErrors(before, after));
  for (const { path, was, is } of pairFields(before.fields, after.fields)) {
    if (!was || !is || was.managed !== is.managed) continue;
    if (storedTypeOf(was) !== storedTypeOf(is)) lasts(`${path}.type`, typeOf(was), typeOf(is));
  }
  if (before.history === false && after.history !== false) faults.push(HISTORY_RESUMED_ERROR);
  return faults;
}

/** Returns an error for each field that is managed in one declaration and ordinary in the other. */
export function managedNameErrors(before: KindDeclaration, after: KindDeclaration): FieldError[] {
  return Object.entries(after.fields).flatMap(([name, is]) => {
    const was = before.fields[name];
    if (was === undefined || was.managed === is.managed) return [];
    const option = name in GENERATION_FIELDS ? 'reconciled' : 'finalizers';
    const field = is.managed && !('remainderOf' in is) ? option : `fields.${name}`;
    const reason = `cannot make the existing field ${name} ${is.managed ? 'managed' : 'ordinary'}; remove that field in a change of its own first`;
    return [{ field, reason }];
  });
}

/** The error for a declaration that keeps history under a name whose history was switched off. */
export const HISTORY_RESUMED_ERROR: FieldError = {
  field: 'history',
  reason:
    'must stay false, because the history of this kind lacks the changes that were made while ' +
    'it was switched off; create a kind with another name',
};

const placeOf = ({ parent }: KindDeclaration) => parent && { kind: parent.kind, by: parent.by };

const typeOf = (field: FieldDeclaration): string =>
  field.type === 'list' || field.type === 'map'
    ? `${field.type} of ${typeOf(itemDeclaration(field))}`
    : field.type;

/** Records and tables store the value of an `enum` as they store a `text`. */
const storedTypeOf = (field: FieldDeclaration): string => typeOf(field).replace('enum', 'text');

export const changesFieldType = (before: KindDeclaration, after: KindDeclaration): boolean =>
  someField(
    before,
    after,
    ({ was, is }) => was !== undefined && is !== undefined && was.type !== is.type,
  );

const hasDefault = (field: FieldDeclaration): boolean => fieldDefaultValue(field) !== null;

/** Returns true if a field that both declarations have gains, loses or changes its default. */
const changesDefault = ({ was, is }: FieldPair): boolean =>
  was !== undefined &&
  is !== undefined &&
  !isJsonEqual(fieldDefaultValue(was), fieldDefaultValue(is));

/**
 * Returns true if `after` changes or removes a default. A record that was written before its field
 * was added does not store that default, so the record must be rewritten before the change.
 */
export const replacesDefault = (before: KindDeclaration, after: KindDeclaration): boolean =>
  someField(
    before,
    after,
    (pair) => changesDefault(pair) && hasDefault(pair.was as FieldDeclaration),
  );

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

const removesFinalizer = (before: KindDeclaration, after: KindDeclaration): boolean =>
  (before.finalizers ?? []).some((name) => !after.finalizers?.includes(name));

const changesManagedValues = (before: KindDeclaration, after: KindDeclaration): boolean =>
  before.reconciled !== after.reconciled || changesCapacity(before, after);

/**
 * Returns true if records must be rewritten once `after` is in effect. Records store the default of
 * a removed field, which must be dropped. A field that gains a default changes the records that
 * lack the field, which history and watchers must see. Managed fields must be added, dropped or
 * computed again.
 */
export const needsFinalRewrite = (before: KindDeclaration, after: KindDeclaration): boolean =>
  changesManagedValues(before, after) ||
  someField(before, after, (pair) => {
    const { was, is } = pair;
    if (was === undefined) return false;
    return is === undefined ? hasDefault(was) : !hasDefault(was) && hasDefault(is);
  });

/**
 * Returns true if existing records must be checked before `after` replaces `before`, because a
 * record could become invalid or show other values.
 */
export const isStricterKindDeclaration = (
  before: KindDeclaration,
  after: KindDeclaration,
): boolean =>
  someField(before, after, (pair) => narrows(pair) || changesDefault(pair)) ||
  changesManagedValues(before, after) ||
  removesFinalizer(before, after) ||
  changesUniqueInNamespace(before, after) ||
  Object.entries(after.keyPatterns ?? {}).some(
    ([name, { pattern }]) => pattern !== before.keyPatterns?.[name]?.pattern,
  ) ||
  (before.owner === true && after.owner !== true) ||
  (before.ttl !== after.ttl && after.ttl !== 'optional') ||
  (after.parent?.required === true && before.parent?.required !== true) ||
  (after.unique ?? []).some((names) => !before.unique?.some((known) => isJsonEqual(known, names)));

/**
 * Returns true if a field's new declaration may reject a value that the old one allowed. Nested
 * declarations are not compared.
 */
function narrows({ was, is, isRepeated }: FieldPair): boolean {
  if (is === undefined) return true;
  if (!isOptionalField(is) && (was === undefined || isOptionalField(was))) return true;
  // A new default in every item of a list or a map can exceed the size limit on omitted defaults.
  if (was === undefined) return isRepeated && hasDefault(is);
  if (was.type !== is.type) return true;
  switch (is.type) {
    case 'enum':
      return (was as typeof is).values.some((value) => !is.values.includes(value));
    case 'text':
      return narrowsText(was as TextField, is);
    case 'list': {
      const old = was as ListField;
      const becomesDistinct = typeof old.of === 'object' && typeof is.of !== 'object';
      return is.max < old.max || (is.min ?? 0) > (old.min ?? 0) || becomesDistinct;
    }
    case 'map': {
      const { max } = was as typeof is;
      return max === undefined || is.max === undefined ? max !== is.max : is.max < max;
    }
    case 'integer':
    case 'number': {
      const { min = -Infinity, max = Infinity } = was as typeof is;
      return (is.min ?? -Infinity) > min || (is.max ?? Infinity) < max;
    }
    default:
      return false;
  }
}

function narrowsText(was: TextField, is: TextField): boolean {
  if (is.pattern !== undefined && is.pattern !== was.pattern) return true;
  if ((is.minLength ?? 1) > (was.minLength ?? 1)) return true;
  // A string without `maxLength` has a limit in bytes, and cannot hold line feeds or tabs.
  if (is.maxLength === undefined) return was.maxLength !== undefined;
  return is.maxLength < (was.maxLength ?? textBytesMax);
}

/** One property that differs between two kind declarations. */
interface Difference {
  readonly field: string;
  readonly before?: unknown;
  readonly after?: unknown;
}

/** Lists the differences between two kind declarations as they were submitted. */
export function diffKindDeclarations(before: unknown, after: unknown, path = ''): Difference[] {
  if (isJsonEqual(before, after)) return [];
  if (!isObject(before) || !isObject(after)) {
    return [
      {
        field: path,
        ...(before !== undefined && { before }),
        ...(after !== undefined && { after }),
      },
    ];
  }
  const names = new Set([...Object.keys(before), ...Object.keys(after)]);
  return [...names].flatMap((name) =>
    diffKindDeclarations(before[name], after[name], path === '' ? name : `${path}.${name}`),
  );
}
