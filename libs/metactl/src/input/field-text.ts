import { canonicalTime } from '@metad/eventsourcing';
import { isObject, parseJson } from '@metad/foundation';
import { isScalarField, itemDeclaration, type FieldDeclaration } from '@metad/kinds';
import { isExactNumber } from '@metad/settings/files/exact-number.js';
import { parseJsonText } from '@metad/settings/files/json-file.js';

/** A string cannot be converted to the type of its field without guessing or losing information. */
export class FieldTextError extends Error {
  constructor(text: string, reason: string) {
    const shown = text.length > 60 ? `${text.slice(0, 60)}...` : text;
    super(`${JSON.stringify(shown)} ${reason}`);
  }
}

export interface FieldTextOptions {
  /**
   * True if the source may come from a locale that groups digits with points, as a CSV file with
   * semicolons does. `1.200` is then ambiguous.
   */
  readonly mayGroupWithPoints?: boolean;
}

/** Converts a string to a value of the field's type. Throws `FieldTextError` if it cannot. */
export function parseFieldText(
  field: FieldDeclaration,
  text: string,
  { mayGroupWithPoints = false }: FieldTextOptions = {},
): unknown {
  switch (field.type) {
    case 'boolean':
      return parseBoolean(text);
    case 'integer':
      return parseInteger(text);
    case 'number':
      return parseNumber(text, mayGroupWithPoints);
    case 'time':
      return parseTime(text);
    case 'list':
      return parseList(text, itemDeclaration(field));
    case 'labels':
      return parsePairs(text, { type: 'text' }, 'label');
    case 'map':
      return parsePairs(text, field.of, 'key');
    case 'object':
      return parseObject(text);
    case 'json':
      // Null cannot be the whole value of a json field, so the word is a string.
      return parseJsonIfValid(text) ?? text;
    default:
      return text;
  }
}

function parseBoolean(text: string): boolean {
  const word = text.trim().toLowerCase();
  if (word === 'true' || word === 'false') return word === 'true';
  throw new FieldTextError(text, 'is not a boolean; write true or false');
}

/** Matches a number whose only separator may be a decimal separator or a thousands separator. */
const AMBIGUOUS = /^[+-]?[1-9]\d{0,2}([.,])\d{3}$/;
const DECIMAL = /^[+-]?(?:\d+(?:[.,]\d*)?|[.,]\d+)(?:e[+-]?\d+)?$/i;
/** Matches digits in groups of three, followed by a fraction that has a different separator. */
const GROUPED = /^[+-]?[1-9]\d{0,2}([.,' \u00a0\u202f\u2019])\d{3}(?:\1\d{3})*(?:(?!\1)[.,]\d+)?$/;

function parseNumber(text: string, mayGroupWithPoints: boolean): number {
  const written = text.trim().replace(/^\u2212/, '-');
  const separator = AMBIGUOUS.exec(written)?.[1];
  if (separator === ',' || (separator === '.' && mayGroupWithPoints)) {
    const [whole, fraction] = [written.replace(separator, ''), `${written.replace(',', '.')}0`];
    throw new FieldTextError(
      text,
      `is ambiguous, because "${separator}" may separate decimals or thousands; write ${whole} or ${fraction}`,
    );
  }
  const grouping = DECIMAL.test(written) ? '' : GROUPED.exec(written)?.[1];
  if (grouping === undefined) {
    throw new FieldTextError(text, 'is not a number; write it like 1234.5');
  }
  const plain = written.replaceAll(grouping, '').replace(',', '.');
  if (!isExactNumber(plain)) throw new FieldTextError(text, 'cannot be stored without rounding');
  // Adding zero turns -0 into 0, as JSON does.
  return Number(plain) + 0;
}

function parseInteger(text: string): number {
  const value = parseNumber(text, true);
  if (Number.isSafeInteger(value)) return value;
  const reason = Number.isInteger(value) ? 'is too large for an integer' : 'is not a whole number';
  throw new FieldTextError(text, reason);
}

const TIME =
  /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?:(:\d\d)(?:[.,](\d+))?)? ?(?:(Z|UTC|GMT)|([+-](?:[01]\d|2[0-3]))(?::?([0-5]\d))?)?$/i;

function parseTime(text: string): string {
  const match = TIME.exec(text.trim());
  const example = 'write it like 2026-12-21T05:00:00Z or 2026-12-21 06:00:00+01:00';
  if (match === null) {
    throw new FieldTextError(text, `is not a date with a time and a time zone; ${example}`);
  }
  const [, date, minute, second = ':00', fraction = '0', utc, hours, minutes = '00'] = match;
  if (utc === undefined && hours === undefined) {
    throw new FieldTextError(text, `has no time zone; ${example}`);
  }
  if (/[1-9]/.test(fraction.slice(3))) {
    throw new FieldTextError(text, 'cannot be stored without rounding to milliseconds');
  }
  const zone = hours === undefined ? 'Z' : `${hours}:${minutes}`;
  const time = canonicalTime(`${date}T${minute}${second}.${fraction.slice(0, 3)}${zone}`);
  if (time === null) throw new FieldTextError(text, 'is not a valid date and time');
  return time;
}

/** Returns undefined if the text is not JSON. Throws if it is JSON that cannot be stored exactly. */
function parseJsonIfValid(text: string): unknown {
  try {
    parseJson(text);
  } catch {
    return undefined;
  }
  try {
    return parseJsonText(text);
  } catch (error) {
    const reason = (error as Error).message.replace(/^line 1: /, '');
    throw new FieldTextError(text, `is JSON, but ${reason}`);
  }
}

function parseObject(text: string): unknown {
  const json = parseJsonIfValid(text);
  if (isObject(json)) return json;
  throw new FieldTextError(text, 'is not a JSON object');
}

/** Parses a JSON array, or `a,b` if the items are scalars. */
function parseList(text: string, item: FieldDeclaration): unknown {
  if (text === '') return [];
  const json = text.trimStart().startsWith('[') ? parseJsonIfValid(text) : undefined;
  const isOfStrings = ['text', 'id', 'enum'].includes(item.type);
  if (Array.isArray(json) && (!isOfStrings || json.every((one) => typeof one === 'string'))) {
    return json;
  }
  if (!isScalarField(item)) throw new FieldTextError(text, 'is not a JSON array');
  return text.split(',').map((entry) => parseFieldText(item, entry));
}

/** Parses a JSON object, or `a=1,b=2` if the values are scalars. */
function parsePairs(text: string, item: FieldDeclaration, noun: 'label' | 'key'): unknown {
  if (text === '') return {};
  if (!isScalarField(item)) return parseObject(text);
  const json = text.trimStart().startsWith('{') ? parseJsonIfValid(text) : undefined;
  if (isObject(json)) return json;
  const pairs = new Map<string, unknown>();
  for (const pair of text.split(',')) {
    const at = pair.indexOf('=');
    const name = pair.slice(0, Math.max(at, 0)).trim();
    if (name === '') {
      const expected = noun === 'label' ? 'a set of labels' : 'a map';
      throw new FieldTextError(text, `is not ${expected}; write a=1,b=2 or a JSON object`);
    }
    if (pairs.has(name)) throw new FieldTextError(text, `has the ${noun} ${name} twice`);
    pairs.set(name, parseFieldText(item, pair.slice(at + 1)));
  }
  return Object.fromEntries(pairs);
}
