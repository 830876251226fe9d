// Predicts the text that PostgreSQL returns for a stored value. A converter covers only the common
// spellings of valid values. For anything else it returns undefined, and the database decides.

import { isDate } from 'node:util/types';
import { parseJson } from '@metad/foundation';
import type { DriverDefaults } from '../../typeorm/typeorm-internals.js';
import {
  formatArray,
  formatBytes,
  minutesEastOf,
  parameterText,
  wallClockOf,
} from './parameter-text.js';
import type { ColumnDefinition, TypeModifiers } from './table-definition.js';

/** Takes a value that TypeORM has prepared for the driver, and that is not null. */
export type Converter = (value: unknown) => string | undefined;

const NOT_STORABLE = /[\0\p{Surrogate}]/u;
const ASTRAL = /[\u{10000}-\u{10ffff}]/gu;
const INTEGER = /^(?:0|-?[1-9]\d{0,18})$/;
const DECIMAL = /^(-?)0*(\d{1,1000})(?:\.(\d{1,1000}))?$/;
const UUID = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i;
const DATE = /^[1-9]\d{3}-\d\d-\d\d$/;
const TIME = /^(?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d$/;
/** The escapes that `JSON.stringify` writes for NUL and for half of a surrogate pair. */
const NOT_STORABLE_IN_JSON = /\\u(?:0000|d[89a-f])/;
const BOOLEANS = new Map([
  ['true', 't'],
  ['1', 't'],
  ['false', 'f'],
  ['0', 'f'],
]);
/** The collations that PostgreSQL provides, under which only identical strings are equal. */
const DETERMINISTIC_COLLATION = /^(?:C|POSIX|default|ucs_basic|.*-x-icu|.*\.utf8|[a-z]+_[A-Z]+)$/;

const POSTGRES_EPOCH = Date.UTC(2000, 0, 1);
const WHOLE_MINUTE_ZONES_SINCE = Date.UTC(1973, 0, 1);
const TIMESTAMP_MIN = Date.UTC(1000, 0, 1);
const TIMESTAMP_MAX = Date.UTC(9999, 0, 1);

const askDatabase: Converter = () => undefined;

/** Converts a value as an assignment to the column does, which may round or pad it. */
export function storedValueConverter(
  column: ColumnDefinition,
  defaults: DriverDefaults,
): Converter {
  const convert = elementConverter(column, column.modifiers, defaults);
  if (!column.metadata.isArray) return convert;
  return (value) => {
    if (!Array.isArray(value)) return undefined;
    const elements: (string | null)[] = [];
    for (const element of value as unknown[]) {
      const text = element === null || element === undefined ? null : convert(element);
      if (text === undefined) return undefined;
      elements.push(text);
    }
    return formatArray(elements);
  };
}

export interface KeyConverter {
  /** Converts a value that is compared with the column, which neither rounds nor pads it. */
  readonly convert: Converter;
  /** Maps converted texts to one text if PostgreSQL considers them equal. */
  readonly identify: (text: string) => string;
}

/** Returns null if only the database can tell whether two values of the column are equal. */
export function keyConverter(
  column: ColumnDefinition,
  defaults: DriverDefaults,
): KeyConverter | null {
  const { baseType, metadata } = column;
  if (metadata.isArray || baseType === 'jsonb') return null;
  if (metadata.collation && !DETERMINISTIC_COLLATION.test(metadata.collation)) return null;
  const convert = elementConverter(column, {}, defaults);
  if (baseType === 'char') return { convert, identify: (text) => trimEnd(text, ' ') };
  if (baseType !== 'numeric') return { convert, identify: (text) => text };
  const identify = (text: string): string =>
    text.includes('.') ? trimEnd(trimEnd(text, '0'), '.') : text;
  return { convert, identify };
}

function elementConverter(
  { baseType, enumType }: ColumnDefinition,
  modifiers: TypeModifiers,
  defaults: DriverDefaults,
): Converter {
  const fromText =
    (convert: (text: string) => string | undefined): Converter =>
    (value) =>
      typeof value === 'object' ? undefined : convert(parameterText(value, defaults) as string);
  switch (baseType) {
    case 'text':
    case 'varchar':
    case 'char':
      return fromText((text) => convertString(text, modifiers.length, baseType === 'char'));
    case 'smallint':
      return fromText(integerConverter(16));
    case 'integer':
      return fromText(integerConverter(32));
    case 'bigint':
      return fromText(integerConverter(64));
    case 'numeric':
      return fromText((text) => convertNumeric(text, modifiers));
    case 'double precision':
      return fromText((text) => (String(Number(text)) === text ? text : undefined));
    case 'real':
      return fromText(convertReal);
    case 'boolean':
      return fromText((text) => BOOLEANS.get(text));
    case 'uuid':
      return fromText((text) => (UUID.test(text) ? text.toLowerCase() : undefined));
    case 'enum': {
      const labels = new Set(enumType?.labels);
      return fromText((text) => (labels.has(text) ? text : undefined));
    }
    case 'date':
      return fromText(convertDate);
    case 'time':
      return fromText((text) => (TIME.test(text) ? text : undefined));
    case 'timestamp':
    case 'timestamptz':
      return timestampConverter(baseType === 'timestamptz', modifiers, defaults);
    case 'json':
      return fromText((text) => (NOT_STORABLE_IN_JSON.test(text) ? undefined : text));
    case 'jsonb':
      return fromText(convertJsonb);
    case 'bytea':
      return (value) => (ArrayBuffer.isView(value) ? formatBytes(value) : undefined);
    default:
      return askDatabase;
  }
}

function trimEnd(text: string, character: string): string {
  let end = text.length;
  while (text[end - 1] === character) end -= 1;
  return text.slice(0, end);
}

function convertString(
  text: string,
  length: number | undefined,
  isPadded: boolean,
): string | undefined {
  if (NOT_STORABLE.test(text)) return undefined;
  if (length === undefined || (!isPadded && text.length <= length)) return text;
  const free = length - text.replace(ASTRAL, ' ').length;
  if (free < 0) return undefined;
  return isPadded ? text + ' '.repeat(free) : text;
}

function integerConverter(bits: number): (text: string) => string | undefined {
  const safeDigits = String(2n ** BigInt(bits - 1)).length - 1;
  const fits = (text: string): boolean =>
    text.length <= safeDigits || BigInt.asIntN(bits, BigInt(text)) === BigInt(text);
  return (text) => (INTEGER.test(text) && fits(text) ? text : undefined);
}

/** Rounds half away from zero. */
function convertNumeric(text: string, modifiers: TypeModifiers): string | undefined {
  const [, sign, whole, fraction = ''] = DECIMAL.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const { precision = Infinity } = modifiers;
  const scale = precision === Infinity ? fraction.length : (modifiers.scale ?? 0);
  if (scale < 0) return undefined;
  const kept = BigInt(whole + fraction.slice(0, scale).padEnd(scale, '0'));
  const digits = String(fraction.charAt(scale) >= '5' ? kept + 1n : kept);
  if (digits.length > precision) return undefined;
  const padded = digits.padStart(scale + 1, '0');
  const unsigned = scale === 0 ? padded : `${padded.slice(0, -scale)}.${padded.slice(-scale)}`;
  return digits === '0' ? unsigned : `${sign}${unsigned}`;
}

/** A `real` preserves every number of up to six digits. */
function convertReal(text: string): string | undefined {
  const value = Number(text);
  const isInRange = value === 0 || (Math.abs(value) >= 1e-4 && Math.abs(value) < 1e6);
  return isInRange && String(Number(value.toPrecision(6))) === text ? text : undefined;
}

function convertDate(text: string): string | undefined {
  if (!DATE.test(text)) return undefined;
  // JavaScript moves 30 February into March.
  return new Date(text).getUTCDate() === Number(text.slice(8)) ? text : undefined;
}

/** The result is in UTC, whereas PostgreSQL writes the same instant in the session's time zone. */
function timestampConverter(
  hasZone: boolean,
  { precision = 6 }: TypeModifiers,
  defaults: DriverDefaults,
): Converter {
  const stepMs = 10 ** Math.max(0, 3 - precision);
  return (value) => {
    if (!isDate(value)) return undefined;
    const time = hasZone ? instantOf(value, defaults) : wallClockOf(value, defaults);
    if (!(time >= TIMESTAMP_MIN && time < TIMESTAMP_MAX)) return undefined;
    // PostgreSQL rounds half away from its own epoch.
    const sinceEpoch = time - POSTGRES_EPOCH;
    const rounded = Math.sign(sinceEpoch) * Math.round(Math.abs(sinceEpoch) / stepMs) * stepMs;
    return formatTimestamp(new Date(POSTGRES_EPOCH + rounded), hasZone ? '+00' : '');
  };
}

/** The driver's offset has no seconds, so it moves a time from before the standard time zones. */
function instantOf(date: Date, defaults: DriverDefaults): number {
  if (date.getTime() >= WHOLE_MINUTE_ZONES_SINCE) return date.getTime();
  const east = minutesEastOf(date, defaults);
  return Number.isInteger(east) ? wallClockOf(date, defaults) - east * 60_000 : NaN;
}

const twoDigits = (value: number): string => (value < 10 ? `0${value}` : `${value}`);

/** This is several times as fast as `toISOString`. */
function formatTimestamp(date: Date, zone: string): string {
  const day = `${date.getUTCFullYear()}-${twoDigits(date.getUTCMonth() + 1)}-${twoDigits(date.getUTCDate())}`;
  const time = `${twoDigits(date.getUTCHours())}:${twoDigits(date.getUTCMinutes())}:${twoDigits(date.getUTCSeconds())}`;
  const ms = date.getUTCMilliseconds();
  const fraction = ms === 0 ? '' : `.${trimEnd(String(1000 + ms).slice(1), '0')}`;
  return `${day} ${time}${fraction}${zone}`;
}

function convertJsonb(text: string): string | undefined {
  if (NOT_STORABLE_IN_JSON.test(text)) return undefined;
  const value = parseJson(text);
  // The result is also what gets stored, so parsing must not lose the digits of `JSON.rawJSON`.
  return JSON.stringify(value) === text ? formatJsonb(value) : undefined;
}

/** `jsonb` orders keys by their length in bytes and then by their bytes, and expands exponents. */
function formatJsonb(value: unknown): string | undefined {
  if (typeof value !== 'object' || value === null) {
    const text = JSON.stringify(value);
    return typeof value === 'number' && text.includes('e') ? undefined : text;
  }
  const keys = Array.isArray(value) ? null : Object.keys(value).sort(compareJsonbKeys);
  const items = keys?.map((key): unknown => Reflect.get(value, key)) ?? (value as unknown[]);
  const texts = items.map(formatJsonb);
  if (texts.includes(undefined)) return undefined;
  if (keys === null) return `[${texts.join(', ')}]`;
  return `{${keys.map((key, index) => `${JSON.stringify(key)}: ${texts[index]}`).join(', ')}}`;
}

function compareJsonbKeys(a: string, b: string): number {
  const bytes = Buffer.byteLength(a);
  const longer = bytes - Buffer.byteLength(b);
  if (longer !== 0) return longer;
  const isAscii = bytes === a.length;
  return isAscii ? (a < b ? -1 : 1) : Buffer.compare(Buffer.from(a), Buffer.from(b));
}
