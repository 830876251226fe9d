import { DECLARATION_LIMITS } from '@metad/kinds/rules';
import { fieldDeclarationErrors } from './validation.js';
import type { DraftField } from './draft.js';
import type { Keywords } from './keywords.js';
import { listAt } from './schema-resolver.js';

/** Patterns for the string formats that a regular expression describes completely. */
const FORMAT_PATTERNS = new Map([
  ['uuid', '^[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}$'],
  ['byte', '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$'],
]);

/** Takes the values of `enum`. Null is omitted, because it is reported as a nullable type. */
const takeEnum = (keywords: Keywords): readonly unknown[] => [
  ...new Set(listAt(keywords.take('enum')).filter((value) => value !== null)),
];

export function stringField(keywords: Keywords, previous?: DraftField): DraftField {
  const values = takeEnum(keywords).filter((value) => typeof value === 'string');
  if (values.length > 0) {
    for (const implied of ['minLength', 'maxLength', 'pattern', 'format']) keywords.take(implied);
    return enumField(values);
  }
  const format = keywords.peek('format');
  if (format === 'date-time' && previous?.type !== 'text' && previous?.type !== 'enum') {
    keywords.take('format');
    return { type: 'time' };
  }
  const ownPattern = keywords.takeString('pattern');
  const formatPattern = ownPattern === undefined ? FORMAT_PATTERNS.get(String(format)) : undefined;
  if (formatPattern !== undefined || format === 'password') keywords.take('format');
  const pattern = ownPattern === undefined ? formatPattern : toRe2Escapes(ownPattern);
  // Both lengths are always given, because a `text` field is by default short and never empty. The
  // largest `maxLength` loses nothing, since no record can hold a longer string.
  return {
    type: 'text',
    minLength: keywords.takeNumber('minLength') ?? 0,
    maxLength: Math.min(
      keywords.takeNumber('maxLength') ?? Infinity,
      DECLARATION_LIMITS.textLengthMax,
    ),
    ...(pattern !== undefined && pattern !== '' && { pattern }),
  };
}

/** Rewrites the escapes `\u00e9` and `\u{e9}` of JSON Schema patterns in RE2 syntax. */
const toRe2Escapes = (pattern: string): string =>
  pattern.replace(
    /\\(?:u([0-9a-fA-F]{4})|u\{([0-9a-fA-F]+)\}|.)/g,
    (escape, fixed?: string, braced?: string) => {
      const digits = fixed ?? braced;
      return digits === undefined ? escape : `\\x{${digits}}`;
    },
  );

/** Uses a pattern for values that an `enum` field cannot have, such as the empty string. */
function enumField(values: readonly string[]): DraftField {
  const field = { type: 'enum', values };
  if (fieldDeclarationErrors(field).length === 0) return field;
  const literals = values.map((value) => value.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  return {
    type: 'text',
    minLength: 0,
    maxLength: values.reduce((longest, { length }) => Math.max(longest, length), 1),
    pattern: `^(${literals.join('|')})$`,
  };
}

const INT32 = { min: -(2 ** 31), max: 2 ** 31 - 1 };

export function numericField(type: 'integer' | 'number', keywords: Keywords): DraftField {
  const format = keywords.peek('format');
  if (['int32', 'int64', 'float', 'double'].includes(String(format))) keywords.take('format');
  let min = takeBound(type, keywords, 'minimum', 'exclusiveMinimum');
  let max = -takeBound(type, keywords, 'maximum', 'exclusiveMaximum');
  if (format === 'int32') [min, max] = [Math.max(min, INT32.min), Math.min(max, INT32.max)];
  const values = takeEnum(keywords)
    .filter((value) => typeof value === 'number')
    .filter((value) => value >= min && value <= max)
    .sort((a, b) => a - b);
  if (values.length > 0) {
    [min, max] = [values[0] as number, values.at(-1) as number];
    const isRange = min === max || (type === 'integer' && max - min + 1 === values.length);
    if (!isRange) keywords.report('Only the range of the enum is checked', values.join(', '));
  }
  const isValid = type === 'integer' ? Number.isSafeInteger : Number.isFinite;
  if (format === 'int64' && !isValid(max)) {
    keywords.report('The 64-bit integer is limited to 2^53 - 1');
  }
  // Adding zero turns -0 into 0.
  return { type, ...(isValid(min) && { min: min + 0 }), ...(isValid(max) && { max: max + 0 }) };
}

/**
 * Returns an inclusive lower bound, or the negation of an inclusive upper bound. In OpenAPI 3.0 the
 * exclusive keyword is a flag, and in JSON Schema it is a number.
 */
function takeBound(
  type: 'integer' | 'number',
  keywords: Keywords,
  inclusiveKeyword: 'minimum' | 'maximum',
  exclusiveKeyword: string,
): number {
  const sign = inclusiveKeyword === 'minimum' ? 1 : -1;
  const signed = (value: unknown): number => (typeof value === 'number' ? sign * value : -Infinity);
  const inclusive = signed(keywords.takeNumber(inclusiveKeyword));
  const given = keywords.take(exclusiveKeyword);
  const exclusive = given === true ? inclusive : signed(given);
  if (type === 'integer') return Math.max(Math.ceil(inclusive), Math.floor(exclusive) + 1);
  if (exclusive === -Infinity || exclusive < inclusive) return inclusive;
  keywords.report('The exclusive bound itself is allowed', String(sign * exclusive));
  return exclusive;
}
