import { parseJson } from '@metad/foundation';

/** Matches JSON strings and numbers. Strings are matched so that digits inside them are skipped. */
const TOKENS = /"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]*/g;
const LONG_INTEGER = /^-?\d{16,}$/;

/**
 * Rewrites JSON so that every integer that a double cannot hold exactly, such as the 64-bit id
 * 9223372036854775807, parses as Infinity. The caller can then reject it instead of silently
 * rounding it.
 */
export const replaceInexactIntegers = (json: string): string =>
  json.replace(TOKENS, (token) =>
    LONG_INTEGER.test(token) && String(Number(token)) !== token ? '1e999' : token,
  );

/** Parses user input like `JSON.parse`, but also throws if an integer would lose precision. */
export function parseJsonLosslessly(json: string): unknown {
  const value = parseJson(json);
  if (replaceInexactIntegers(json) === json) return value;
  throw new SyntaxError('a number is too large to be stored exactly; write it as a string');
}
