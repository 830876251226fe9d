import { isObject } from '@metad/foundation';

/**
 * A cheap check that runs before Zod validation and costs about 5% as much. It returns true only
 * for data that is certainly valid, such as short printable ASCII strings. If it returns false, the
 * data may still be valid and must be checked with the Zod schema.
 */
export type FastValidator = (value: unknown) => boolean;

export const fastIdCharsMax = 128;
const labelsMax = 64;
const unprintable = /[^ -~]/;

/**
 * Builds a string check that searches for a forbidden character. A pattern that matched the whole
 * string would allocate backtracking state for every character.
 */
const textWithout =
  (pattern: RegExp, charsMin: number, charsMax: number): FastValidator =>
  (value) =>
    typeof value === 'string' &&
    value.length >= charsMin &&
    value.length <= charsMax &&
    !pattern.test(value);

/**
 * Cheap check for an id of up to 128 printable ASCII characters without slashes. The length is low
 * enough that a key made of three such ids cannot exceed the key size limit.
 */
export const fastIdValidator = textWithout(/[^ -.0-~]/, 1, fastIdCharsMax);
export const fastTextValidator = textWithout(unprintable, 1, 1_024);
const isPlainLabel = textWithout(unprintable, 0, 256);

export function fastLabelsValidator(value: unknown): boolean {
  if (!isObject(value)) return false;
  let left = labelsMax;
  for (const name in value) {
    left -= 1;
    if (left < 0 || name === '' || !isPlainLabel(name) || !isPlainLabel(value[name])) return false;
  }
  return true;
}

export const createFastIntegerValidator =
  (min: number, max: number): FastValidator =>
  (value) =>
    Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max;

export const createFastNumberValidator =
  (min: number, max: number): FastValidator =>
  (value) =>
    typeof value === 'number' && value >= min && value <= max;

export const fastBooleanValidator: FastValidator = (value) => typeof value === 'boolean';

/** Builds a fast check for a list of up to `max` distinct values. */
export const createFastListValidator =
  (one: FastValidator, max: number): FastValidator =>
  (value) =>
    Array.isArray(value) &&
    value.length <= max &&
    value.every(one) &&
    (value.length < 2 || new Set(value).size === value.length);

/**
 * Builds a cheap validator for an object. The object must have every `required` field, may have
 * `optional` fields, and must have no other fields.
 */
export function createFastObjectValidator(
  required: Readonly<Record<string, FastValidator>>,
  optional: Readonly<Record<string, FastValidator>> = {},
): FastValidator {
  const checks = new Map(Object.entries({ ...optional, ...required }));
  const needed = Object.keys(required);
  return (value) => {
    if (!isObject(value)) return false;
    for (const name in value) {
      const check = checks.get(name);
      if (check === undefined || !check(value[name])) return false;
    }
    return needed.every((name) => value[name] !== undefined);
  };
}

export const orNull =
  (validator: FastValidator): FastValidator =>
  (value) =>
    value === null || validator(value);
