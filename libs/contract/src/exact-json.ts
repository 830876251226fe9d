import { parseJson, replaceJsonNumbers } from '@metad/foundation';

const LONG_INTEGER = /^-?\d{16,}$/;

const isInexactInteger = (number: string): boolean =>
  LONG_INTEGER.test(number) && String(Number(number)) !== number;

/**
 * Rewrites valid JSON so that every integer that a double cannot hold exactly, such as the 64-bit id
 * 9223372036854775807, parses as Infinity. The caller can then reject it instead of silently
 * rounding it.
 */
export const replaceInexactIntegers = (json: string): string =>
  replaceJsonNumbers(json, isInexactInteger, '1e999');

/** Parses user input like `JSON.parse`, but also throws if an integer would lose precision. */
export function parseJsonLosslessly(json: string): unknown {
  const value = parseJson(json);
  if (replaceInexactIntegers(json) === json) return value;
  throw new SyntaxError('a number is too large to be stored exactly; write it as a string');
}
