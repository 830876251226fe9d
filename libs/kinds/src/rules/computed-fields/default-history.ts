// A record that is older than a field does not store it, and shows the field's default. Before that
// default is replaced, the current records are rewritten to store it. A version that lacks the field
// therefore had the field's first default. From feature level 10, the cluster remembers that default,
// and `TracedKinds` derives it from earlier changes.
//
// A version does not say under which declaration it was written, and a current record must show the
// same values in an event as in a lookup. An optional field therefore shows no former default, and a
// field that is removed and added again is a new field.
import { isObject, memoizeByObject } from '@metad/foundation';
import {
  fieldDefaultValue,
  itemDeclaration,
  type FieldDeclaration,
  type KindDeclaration,
} from '../../declaration.js';
import type { Fields } from '../field-values.js';
import { changesDefault, hasDefault } from '../kind-changes/options/field-options.js';
import { pairFields } from '../kind-changes/options/field-pairs.js';

/** The first default of a field whose default has been changed or removed. This is a stored format. */
export interface FirstDefault {
  /** The field's path in the declaration, such as `fields.rules.of.fields.port`. */
  readonly path: string;
  readonly value: unknown;
  /** Set once the field has become optional. A version that lacks it may then have had no value. */
  readonly hasBeenOptional?: true;
}

/** This is a stored format. */
export interface DefaultHistory {
  /** False if a field may have had an earlier default than the history shows. */
  readonly isComplete: boolean;
  readonly replaced: readonly FirstDefault[];
}

export const NO_REPLACED_DEFAULTS: DefaultHistory = { isComplete: true, replaced: [] };
export const UNKNOWN_DEFAULTS: DefaultHistory = { isComplete: false, replaced: [] };

/** Further defaults are not remembered, so that the versions which are already presented stay as they are. */
export const DEFAULT_HISTORY_LIMITS = { bytesMax: 32 * 1_024 } as const;

const isAtOrBelow = (path: string, parent: string): boolean => `${path}.`.startsWith(`${parent}.`);

/**
 * Adds the defaults that the change from `before` to `after` replaces for the first time. `inputs` names
 * the top-level fields that ended computations have read. They keep their defaults when they are removed.
 */
export function extendDefaultHistory(
  history: DefaultHistory,
  before: KindDeclaration,
  after: KindDeclaration,
  inputs: readonly string[],
): DefaultHistory {
  let { isComplete, replaced } = history;
  for (const { path, was, is } of pairFields(before.fields, after.fields)) {
    if (was === undefined || is === undefined) {
      const isInput = is === undefined && inputs.some((name) => path === `fields.${name}`);
      if (!isInput) replaced = replaced.filter((one) => !isAtOrBelow(one.path, path));
      continue;
    }
    if (hasDefault(was) && changesDefault(was, is) && !replaced.some((one) => one.path === path)) {
      const extended = [...replaced, { path, value: fieldDefaultValue(was) }];
      const bytes = new TextEncoder().encode(JSON.stringify(extended)).length;
      if (bytes <= DEFAULT_HISTORY_LIMITS.bytesMax) replaced = extended;
      else isComplete = false;
    }
    if (is.optional === true)
      replaced = replaced.map((one) =>
        one.path === path ? { ...one, hasBeenOptional: true } : one,
      );
  }
  return { isComplete, replaced };
}

/** A symbol keeps the history out of every serialized declaration. */
const HISTORY = Symbol('defaultHistory');
type KindWithHistory = KindDeclaration & { readonly [HISTORY]?: DefaultHistory };

/** Returns a declaration through which past versions get their defaults from `history`. */
export const withDefaultHistory = (
  kind: KindDeclaration,
  history: DefaultHistory | undefined,
): KindWithHistory => (history === undefined ? kind : { ...kind, [HISTORY]: history });

const historyOf = memoizeByObject((kind: KindWithHistory) => {
  const { isComplete, replaced } = kind[HISTORY] ?? NO_REPLACED_DEFAULTS;
  return { isComplete, firstDefaults: new Map(replaced.map((one) => [one.path, one])) };
});

/** Returns the declaration with the defaults of past versions, which is `kind` itself if none was replaced. */
export const withFirstDefaults = memoizeByObject((kind: KindDeclaration): KindDeclaration => {
  const { firstDefaults } = historyOf(kind);
  if (firstDefaults.size === 0) return kind;
  const convertAll = (fields: Fields, prefix: string): Fields =>
    Object.fromEntries(
      Object.entries(fields).map(([name, field]) => [name, convert(field, `${prefix}.${name}`)]),
    );
  const convert = (field: FieldDeclaration, path: string): FieldDeclaration => {
    const first = field.optional === true ? undefined : firstDefaults.get(path);
    const of = field.type === 'list' || field.type === 'map' ? field.of : undefined;
    return {
      ...field,
      ...(first && { default: first.value }),
      ...(field.type === 'object' && { fields: convertAll(field.fields, `${path}.fields`) }),
      ...(typeof of === 'object' && { of: convert(of, `${path}.of`) }),
    };
  };
  return { ...kind, fields: convertAll(kind.fields, 'fields') };
});

/** A field that a past version lacks, and whose value in that version is not certain. */
export interface UncertainDefault {
  /** The names, map keys and list indexes that lead to the field. */
  readonly path: readonly string[];
  /** Set if the field is presented as absent. The version had either this value or none. */
  readonly formerDefault?: unknown;
}

export function findUncertainDefaults(kind: KindDeclaration, stored: unknown): UncertainDefault[] {
  const { isComplete, firstDefaults } = historyOf(kind);
  if (isComplete && firstDefaults.size === 0) return [];
  const findIn = (
    field: FieldDeclaration,
    declaredPath: string,
    path: readonly string[],
    value: unknown,
  ): UncertainDefault[] => {
    if (value === undefined) {
      if (field.managed === true || field.from !== undefined) return [];
      const first = firstDefaults.get(declaredPath);
      if (field.optional === true) return first ? [{ path, formerDefault: first.value }] : [];
      const isGuessed = !isComplete && (first !== undefined || field.default !== undefined);
      if (isGuessed || first?.hasBeenOptional) return [{ path }];
      const filled = first?.value ?? fieldDefaultValue(field);
      return filled === null ? [] : findIn(field, declaredPath, path, filled);
    }
    if (field.type === 'object')
      return findInAll(field.fields, `${declaredPath}.fields`, path, value);
    if (field.type !== 'list' && field.type !== 'map') return [];
    return Object.entries(typeof value === 'object' ? (value ?? {}) : {}).flatMap(([key, item]) =>
      findIn(itemDeclaration(field), `${declaredPath}.of`, [...path, key], item),
    );
  };
  const findInAll = (fields: Fields, prefix: string, path: readonly string[], value: unknown) =>
    Object.entries(isObject(value) ? fields : {}).flatMap(([name, field]): UncertainDefault[] =>
      findIn(field, `${prefix}.${name}`, [...path, name], Reflect.get(value as object, name)),
    );
  return findInAll(kind.fields, 'fields', [], stored);
}
