// Converts the data of commands to the form in which records store it: times in UTC, and defaults
// filled in at every depth. No function here modifies its argument, and each returns the argument
// itself if nothing changes. A value of the wrong type is kept, because past versions of a record
// may follow an earlier declaration.
import { canonicalTime, type JsonRecordData } from '@metad/eventsourcing';
import { memoizeByObject } from '@metad/foundation';
import {
  buildFieldConverter,
  buildObjectConverter,
  type Conversion,
  type Convert,
} from '../field-converter.js';
import { fieldDefaultValue, itemDeclaration, type FieldDeclaration } from '../index.js';

/** The declared fields of a kind, a command or a nested object. */
export type Fields = Readonly<Record<string, FieldDeclaration>>;

/** Builds a cached function that returns true if a field at any depth satisfies `test`. */
export function someField(test: (field: FieldDeclaration) => boolean): (fields: Fields) => boolean {
  const holds = (field: FieldDeclaration): boolean => {
    if (test(field)) return true;
    if (field.type === 'object') return Object.values(field.fields).some(holds);
    return (field.type === 'list' || field.type === 'map') && holds(itemDeclaration(field));
  };
  const result = memoizeByObject((fields: Fields) => ({ some: Object.values(fields).some(holds) }));
  return (fields) => result(fields).some;
}

/** Returns true if a field at any depth has a default, including an empty list or label map. */
export const hasDefaults = someField((field) => fieldDefaultValue(field) !== null);

/** Returns true if a field at any depth has the option `default`, which requires feature level 3. */
export const hasDeclaredDefaults = someField((field) => field.default !== undefined);

function dataConverter(
  conversion: Conversion,
): (fields: Fields, data: JsonRecordData) => JsonRecordData {
  const converter = memoizeByObject(
    (fields: Fields): Convert => buildObjectConverter(fields, conversion) ?? ((data) => data),
  );
  return (fields, data) => converter(fields)(data) as JsonRecordData;
}

const toUtc: Convert = (value) =>
  typeof value === 'string' ? (canonicalTime(value) ?? value) : value;
const timesOnly = ({ type }: FieldDeclaration): Convert | null => (type === 'time' ? toUtc : null);

/** Fills in the default of every missing field. An object that is missing stays missing. */
export const withDefaults = dataConverter({ scalar: () => null, fillsDefaults: true });

/** Converts every time to its stored form. */
export const withCanonicalTimes = dataConverter({ scalar: timesOnly, fillsDefaults: false });

/** Returns the data that a put of `data` stores: with all defaults, and with times in UTC. */
export const normalizeFieldValues = dataConverter({ scalar: timesOnly, fillsDefaults: true });

const valueNormalizer = memoizeByObject(
  (field: FieldDeclaration): Convert =>
    buildFieldConverter(field, { scalar: timesOnly, fillsDefaults: true }) ?? ((value) => value),
);

/** Returns the stored form of one field's value. */
export const normalizeFieldValue = (field: FieldDeclaration, value: unknown): unknown =>
  valueNormalizer(field)(value);
