import { LEVEL_OF } from '@metad/contract';
import { isJsonEqual } from '@metad/eventsourcing';
import { fieldDefaultValue, isOptionalField, type FieldDeclaration } from '../../declaration.js';
import type { SubmittedField } from '../dynamic/declaration-schema.js';
import { textBytesMax } from '../fields.js';
import {
  CHANGES_FREELY,
  mustKeep,
  never,
  none,
  type DeclarationOption,
} from './declaration-option.js';
import { storedTypeOf, typeOf } from './field-pairs.js';

type KeysOf<Union> = Union extends unknown ? keyof Union : never;

interface FieldOption extends DeclarationOption<FieldDeclaration> {
  /** Returns the level for an option that later levels extended to more types or values. */
  readonly levelIn?: (field: SubmittedField) => number | false;
}

/** Maximum number of enum values below feature level 3. */
const basicEnumValuesMax = 64;

/** Applies `test` to a field that has one of `types` both before and after a change. */
const ofType =
  <Type extends FieldDeclaration['type']>(
    types: readonly Type[],
    test: (
      was: FieldDeclaration & { type: Type },
      is: FieldDeclaration & { type: Type },
    ) => boolean,
  ) =>
  (was: FieldDeclaration, is: FieldDeclaration): boolean =>
    was.type === is.type && types.includes(is.type as Type) && test(was as never, is as never);

/** The properties of an option that only limits the valid values. */
const limit = (isStricter: FieldOption['isStricter']) => ({
  isStricter,
  rewrites: never,
  permanent: none,
});

export const hasDefault = (field: FieldDeclaration): boolean => fieldDefaultValue(field) !== null;

export const changesDefault = (was: FieldDeclaration, is: FieldDeclaration): boolean =>
  !isJsonEqual(fieldDefaultValue(was), fieldDefaultValue(is));

const { richDeclarations, managedFields } = LEVEL_OF;

/**
 * Every option of a field. A row compares one field that both declarations have, without the fields
 * that are nested in it. The row `fields` of `KIND_OPTIONS` applies these rows at every depth.
 */
export const FIELD_OPTIONS: Readonly<Record<KeysOf<SubmittedField>, FieldOption>> = {
  type: {
    level: 1,
    levelIn: ({ type }) => (type === 'object' || type === 'map') && richDeclarations,
    isStricter: (was, is) => was.type !== is.type,
    rewrites: never,
    permanent: (was, is) =>
      storedTypeOf(was) === storedTypeOf(is) ? [] : mustKeep('type', typeOf(was), typeOf(is)),
  },
  about: { level: 1, ...CHANGES_FREELY },
  fields: { level: richDeclarations, ...CHANGES_FREELY },
  of: {
    level: 1,
    levelIn: (field) => 'of' in field && typeof field.of === 'object' && richDeclarations,
    // The items of a list must be distinct if `of` is a type name.
    ...limit(
      ofType(['list'], (was, is) => typeof was.of === 'object' && typeof is.of !== 'object'),
    ),
  },
  values: {
    level: 1,
    levelIn: (field) =>
      field.type === 'enum' &&
      Math.max(field.values.length, field.initial?.length ?? 0) > basicEnumValuesMax &&
      richDeclarations,
    ...limit(ofType(['enum'], (was, is) => was.values.some((value) => !is.values.includes(value)))),
  },
  initial: { level: 1, ...CHANGES_FREELY },
  moves: { level: 1, ...CHANGES_FREELY },
  min: {
    level: 1,
    levelIn: ({ type }) => type === 'list' && richDeclarations,
    ...limit(
      ofType(['integer', 'number', 'list'], (was, is) => {
        const lowest = is.type === 'list' ? 0 : -Infinity;
        return (is.min ?? lowest) > (was.min ?? lowest);
      }),
    ),
  },
  max: {
    level: 1,
    ...limit(
      ofType(['integer', 'number', 'list', 'map'], (was, is) =>
        // A map without `max` has a default limit.
        is.type === 'map' && is.max === undefined
          ? was.max !== undefined
          : (is.max ?? Infinity) < (was.max ?? Infinity),
      ),
    ),
  },
  optional: {
    level: 1,
    levelIn: ({ type }) => (type === 'list' || type === 'labels') && richDeclarations,
    ...limit((was, is) => isOptionalField(was) && !isOptionalField(is)),
  },
  pattern: {
    level: richDeclarations,
    levelIn: ({ type }) => type === 'id' && managedFields,
    ...limit(ofType(['text'], (was, is) => is.pattern !== undefined && is.pattern !== was.pattern)),
  },
  minLength: {
    level: richDeclarations,
    ...limit(ofType(['text'], (was, is) => (is.minLength ?? 1) > (was.minLength ?? 1))),
  },
  maxLength: {
    level: richDeclarations,
    ...limit(
      ofType(['text'], (was, is) =>
        // A string without `maxLength` has a limit in bytes, and cannot hold line feeds or tabs.
        is.maxLength === undefined
          ? was.maxLength !== undefined
          : is.maxLength < (was.maxLength ?? textBytesMax),
      ),
    ),
  },
  default: {
    level: richDeclarations,
    isStricter: changesDefault,
    // A new default changes the records that lack the field, which history and watchers must see.
    rewrites: (was, is) => !hasDefault(was) && hasDefault(is),
    permanent: none,
  },
  immutable: { level: richDeclarations, ...CHANGES_FREELY },
  from: {
    level: LEVEL_OF.computedFields,
    isStricter: (was, is) => was.from !== is.from,
    rewrites: (was, is) => was.from !== is.from,
    permanent: none,
  },
  // Remainders depend on several fields, so the row `fields` of `KIND_OPTIONS` compares them.
  remainderOf: { level: managedFields, ...CHANGES_FREELY },
  consumes: { level: managedFields, ...CHANGES_FREELY },
};
