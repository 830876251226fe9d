import { isObject } from '@metad/foundation';

/**
 * A fast check that costs about 5% of schema validation. True guarantees that the data passes the
 * schema, and covers the usual case of short printable ASCII. False means that the schema must
 * decide.
 */
export type FastValidator = (value: unknown) => boolean;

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

/** Fast check for an id. Three ids of the maximum length still fit within `keyBytesMax`. */
export const fastCheckId = textWithout(/[^ -.0-~]/, 1, 128);
export const fastCheckText = textWithout(unprintable, 1, 1_024);
const isPlainLabel = textWithout(unprintable, 0, 256);

export function fastCheckLabels(value: unknown): boolean {
  if (!isObject(value)) return false;
  let left = labelsMax;
  for (const name in value) {
    left -= 1;
    if (left < 0 || name === '' || !isPlainLabel(name) || !isPlainLabel(value[name])) return false;
  }
  return true;
}

export const fastCheckInteger =
  (min: number, max: number): FastValidator =>
  (value) =>
    Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max;

export const fastCheckNumber =
  (min: number, max: number): FastValidator =>
  (value) =>
    typeof value === 'number' && value >= min && value <= max;

export const fastCheckBoolean: FastValidator = (value) => typeof value === 'boolean';

/** Builds a fast check for a list of up to `max` distinct values. */
export const fastCheckList =
  (one: FastValidator, max: number): FastValidator =>
  (value) =>
    Array.isArray(value) &&
    value.length <= max &&
    value.every(one) &&
    (value.length < 2 || new Set(value).size === value.length);

/**
 * Builds a fast check for an object with all `required` fields and otherwise only `optional` ones.
 */
export function fastCheckObject(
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
