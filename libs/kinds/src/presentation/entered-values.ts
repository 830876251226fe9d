/**
 * Parses the numbers and the JSON that a user has entered in a form. A browser would round a number,
 * or send null for it, before the server could reject it. These functions throw instead.
 */

const DECIMAL = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;
/** Matches a string or a number in valid JSON. A member's name is matched with its colon. */
const JSON_TOKEN = /"(?:[^"\\]|\\.)*"(?:\s*:)?|-?\d[\d.eE+-]*/g;

const significantDigitsOf = (decimal: string): string =>
  decimal.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');

/** Returns null if the text is not a decimal number. Throws if a double cannot hold the number. */
export function parseEnteredNumber(text: string): number | null {
  const decimal = text.trim();
  if (!DECIMAL.test(decimal)) return null;
  const value = Number(decimal);
  if (significantDigitsOf(String(value)) === significantDigitsOf(decimal)) return value;
  throw new Error(`has the number ${decimal}, which cannot be stored exactly`);
}

const tokensOf = (json: string): string[] => json.match(JSON_TOKEN) ?? [];
const countNames = (json: string): number =>
  tokensOf(json).filter((one) => one.endsWith(':')).length;

/** Parses the JSON of a field's value. Throws if the result would differ from the text. */
export function parseEnteredJson(text: string): unknown {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw new Error('must be JSON');
  }
  if (value === null) throw new Error('must not be null; leave it blank to give it no value');
  for (const token of tokensOf(text)) parseEnteredNumber(token);
  if (countNames(text) > countNames(JSON.stringify(value)))
    throw new Error('must not have a name twice in one object');
  return value;
}
